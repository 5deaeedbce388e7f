// A state machine for the seats of a theatre. Each seat goes to the first guest who asks for it.

/** @typedef {{ op: 'book' | 'cancel', seat: string, guest: string }} BookingCommand */

const encode = (value) => Buffer.from(JSON.stringify(value));

function decode(bytes) {
  try {
    return JSON.parse(Buffer.from(bytes).toString());
  } catch {
    return null; // Do not throw: an exception in a state machine stops every member.
  }
}

/** @implements {import('raft-inspector').Machine} */
export class Bookings {
  name = 'bookings';
  /** The guest and the time of the booking, by seat. */
  #seats = new Map();

  apply(command, { timeMs }) {
    const { op, seat, guest } = decode(command) ?? {};
    if (typeof seat !== 'string' || typeof guest !== 'string')
      return encode({ error: 'a booking names seat and guest' });
    const holder = this.#seats.get(seat)?.guest;
    if (op === 'book') {
      if (holder !== undefined) return encode({ error: `seat ${seat} is taken` });
      this.#seats.set(seat, { guest, timeMs }); // the leader's clock, which is equal on all members; never Date.now()
      return encode({ booked: seat });
    }
    if (op !== 'cancel' || holder !== guest) return encode({ error: `${guest} does not hold seat ${seat}` });
    this.#seats.delete(seat);
    return encode({ cancelled: seat });
  }

  query(request) {
    const { seat } = decode(request) ?? {};
    return encode(seat === undefined ? { taken: this.#seats.size } : (this.#seats.get(seat) ?? null));
  }

  snapshot() {
    return encode([...this.#seats].sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  restore(snapshot) {
    this.#seats = new Map(decode(snapshot));
  }
}

/** The client that the rest of the service uses. */
export class BookingClient {
  #client;

  /** @param {import('raft-inspector').RaftClient} client */
  constructor(client) {
    this.#client = client;
  }

  async send(command) {
    return decode((await this.#client.propose(encode(command), { timeoutMs: 10_000 })).result);
  }

  async ask(question) {
    const level = { kind: 'linearizable' };
    return decode((await this.#client.query(encode(question), { level, timeoutMs: 10_000 })).result);
  }
}
