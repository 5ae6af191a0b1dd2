// Lets only the oldest transactions of a client ask a node for their turn [L-21]. Each asks again
// and again, so thousands would starve the one that has the turn, and cannot be next anyway.
'use strict';

/** @import { Scope } from './scope' */

const ASKING_MAX = 4;

class TurnLines {
  /** @type {Map<string, {beganAt: number, wake: () => void}[]>} The oldest stands first. */
  #lines = new Map();

  /**
   * Waits until the caller may ask. It keeps its place until the scope ends.
   * @param {Buffer} queue
   * @param {number} beganAt
   * @param {Scope} scope
   * @returns {Promise<void>}
   */
  reachFront(queue, beganAt, scope) {
    return new Promise((wake, reject) => {
      const name = queue.toString('latin1');
      const line = this.#lines.get(name) ?? [];
      const waiter = { beganAt, wake };
      scope.onEnd(() => {
        reject(scope.reason);
        line.splice(line.indexOf(waiter), 1);
        line[ASKING_MAX - 1]?.wake();
        if (line.length === 0) this.#lines.delete(name);
      });
      let place = line.length;
      while (place > 0 && line[place - 1].beganAt > beganAt) place--;
      line.splice(place, 0, waiter);
      this.#lines.set(name, line);
      if (place < ASKING_MAX) wake();
    });
  }
}

module.exports = { TurnLines };
