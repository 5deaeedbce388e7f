import { bitnami, olderBitnami } from './bitnami.ts';
import type { Chart } from './chart.ts';
import { consul } from './consul.ts';
import { openbao, vault, vaultWithTls } from './vault.ts';

export const CHARTS: Record<string, Chart> = {
  vault,
  'vault-tls': vaultWithTls,
  openbao,
  consul,
  bitnami,
  'bitnami-8': olderBitnami,
};
