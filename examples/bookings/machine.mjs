// For rehearsals: raft-inspector snapshot rehearse night.snap --machine-module machine.mjs
import { Bookings } from './bookings.mjs';

export default () => new Bookings();
