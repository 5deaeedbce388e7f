import { describeTroubles } from '../troubles/follow-doctor.ts';

describeTroubles('kubeadm');
