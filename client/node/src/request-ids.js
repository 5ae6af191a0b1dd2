// The request ids of one client or pipeline, which make a repeated write take effect once [L-3].
'use strict';

const { randomBytes } = require('node:crypto');
const { closeSync, openSync, readSync } = require('node:fs');
const { toLong } = require('./wire');

// The cluster remembers this many requests of each client id.
const WINDOW = 1024;
// After a longer pause between two writes, the process may be a clone of a memory snapshot.
const PAUSE_MS_MAX = 5000;

/**
 * Asks the kernel, because clones of a memory snapshot share the state of `randomBytes`. That
 * serves only where the device is missing or forbidden, as on Windows.
 */
function drawId() {
  const bytes = Buffer.alloc(8);
  let file;
  try {
    file = openSync('/dev/urandom', 'r');
    readSync(file, bytes);
  } catch {
    randomBytes(8).copy(bytes);
  }
  if (file !== undefined) closeSync(file);
  return bytes.readBigUInt64BE() || 1n;
}

/** The numbers of one client id. */
class Session {
  clientId = toLong(drawId());
  next = 1;
  /** This is the lowest number of a write that has not ended. */
  lowest = 1;
  /**
   * Writes above `lowest` that have ended are kept here, with the count of their numbers.
   * @type {Map<number, number>}
   */
  #ended = new Map();

  /** @param {number} count */
  hasRoom(count) {
    return this.next + count - this.lowest <= WINDOW;
  }

  /**
   * @param {number} sequence
   * @param {number} count
   */
  end(sequence, count) {
    if (sequence !== this.lowest) {
      this.#ended.set(sequence, count);
      return;
    }
    for (let step = count; step > 0; step = this.#ended.get(this.lowest) ?? 0) {
      this.#ended.delete(this.lowest);
      this.lowest += step;
    }
  }
}

/** The fields of a RequestId, for one write. */
class RequestId {
  #session;
  #count;

  /**
   * @param {Session} session
   * @param {number} count
   * @param {number} nowMs
   */
  constructor(session, count, nowMs) {
    this.clientId = session.clientId;
    this.sequence = session.next;
    this.ackedBelow = session.lowest;
    this.issuedAtMs = nowMs;
    this.#session = session;
    this.#count = count;
    session.next += count;
  }

  /** Promises that the write is not sent again. It must be called once. */
  end() {
    this.#session.end(this.sequence, this.#count);
  }
}

class RequestIds {
  /**
   * A pause drops them all. Open writes keep theirs.
   * @type {Session[]}
   */
  #sessions = [];
  #lastMs = 0;

  /** Says whether a write of this many numbers can do without a further client id. */
  hasRoom(count = 1) {
    return this.#sessions.length === 0 || this.#sessions.some((session) => session.hasRoom(count));
  }

  begin(count = 1) {
    const nowMs = Date.now();
    if (Math.abs(nowMs - this.#lastMs) > PAUSE_MS_MAX) this.#sessions = [];
    this.#lastMs = nowMs;
    let session = this.#sessions.find((each) => each.hasRoom(count));
    if (!session) {
      session = new Session();
      this.#sessions.push(session);
    }
    return new RequestId(session, count, nowMs);
  }
}

module.exports = { RequestId, RequestIds };
