// Cancellation and waiting [L-2]. Scopes form a tree below that of the client, and work ends with
// its scope. They cost far less than an AbortController for each call.
'use strict';

// Node would fire a longer timer at once.
const TIMER_MAX_MS = 2 ** 31 - 1;

/**
 * Calls `action` after a time of any length, and returns a function that prevents that.
 * @param {number} ms
 * @param {() => void} action
 * @param {boolean} keepsProcess
 */
function startTimer(ms, action, keepsProcess = true) {
  const due = performance.now() + ms;
  /** @type {NodeJS.Timeout} */
  let timer;
  const arm = () => {
    timer = setTimeout(
      () => (performance.now() >= due ? action() : arm()),
      Math.min(Math.max(Math.ceil(due - performance.now()), 1), TIMER_MAX_MS),
    );
    if (!keepsProcess) timer.unref();
  };
  arm();
  return () => clearTimeout(timer);
}

/** @type {WeakMap<AbortSignal, {actions: Set<() => void>, listener: () => void}>} */
const watchedSignals = new WeakMap();

/**
 * Calls `action` when `signal` aborts, and returns a function that prevents that. All calls with
 * one signal share one listener, because Node warns of a leak from the eleventh on.
 * @param {AbortSignal} signal
 * @param {() => void} action
 */
function onAbort(signal, action) {
  let watch = watchedSignals.get(signal);
  if (watch === undefined) {
    /** @type {Set<() => void>} */
    const actions = new Set();
    const listener = () => {
      for (const each of actions) each();
    };
    watch = { actions, listener };
    watchedSignals.set(signal, watch);
  }
  const { actions, listener } = watch;
  if (actions.size === 0) signal.addEventListener('abort', listener);
  actions.add(action);
  return () => {
    if (actions.delete(action) && actions.size === 0) signal.removeEventListener('abort', listener);
  };
}

class Scope {
  ended = false;
  /**
   * Work that is cut short fails with this.
   * @type {unknown}
   */
  reason;
  /** @type {Set<() => void>} */
  #actions = new Set();

  /**
   * Returns a scope that ends with this one or with the signal. Its owner must end it.
   * @param {AbortSignal} [signal]
   */
  child(signal) {
    const child = new Scope();
    if (signal?.aborted) child.end(signal.reason);
    if (this.ended) child.end(this.reason);
    if (child.ended) return child;
    child.onEnd(this.onEnd(() => child.end(this.reason)));
    if (signal) child.onEnd(onAbort(signal, () => child.end(signal.reason)));
    return child;
  }

  /**
   * Calls `action` when the scope ends, and returns a function that prevents that.
   * @param {() => void} action
   * @returns {() => void}
   */
  onEnd(action) {
    this.check();
    this.#actions.add(action);
    return () => this.#actions.delete(action);
  }

  /** @param {unknown} [reason] */
  end(reason) {
    if (this.ended) return;
    this.ended = true;
    this.reason = reason;
    for (const action of this.#actions) action();
    this.#actions.clear();
  }

  check() {
    if (this.ended) throw this.reason;
  }

  /**
   * Waits for a promise, or rejects when the scope ends first.
   * @template T
   * @param {T | PromiseLike<T>} promise
   * @returns {Promise<T>}
   */
  race(promise) {
    return new Promise((resolve, reject) => {
      const settled = Promise.resolve(promise).then(resolve, reject);
      settled.then(this.onEnd(() => reject(this.reason)));
    });
  }

  /**
   * @param {number} ms
   * @param {boolean} keepsProcess
   * @returns {Promise<void>}
   */
  sleep(ms, keepsProcess = true) {
    return new Promise((resolve, reject) => {
      const forget = this.onEnd(() => {
        stop();
        reject(this.reason);
      });
      const wake = () => {
        forget();
        resolve();
      };
      const stop = startTimer(ms, wake, keepsProcess);
    });
  }
}

module.exports = { Scope, onAbort, startTimer };
