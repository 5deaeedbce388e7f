import { EXIT, InspectorError } from '../../errors.ts';

/** A member's configuration file is invalid. `place` is the path inside the file, such as `timing.heartbeatMs`. */
export class ConfigError extends InspectorError {
  readonly code = 'CONFIG';
  readonly exitCode = EXIT.usage;

  constructor(
    readonly file: string,
    readonly place: string,
    problem: string,
    hint: string,
    options?: ErrorOptions,
  ) {
    super(`${file}${place === '' ? '' : `, ${place}`}: ${problem}`, hint, options);
  }
}
