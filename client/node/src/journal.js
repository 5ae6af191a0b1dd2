// Logs the repeats and the outages of one client [L-23].
'use strict';

const { debuglog } = require('node:util');
const { invalid } = require('./errors');

/** @import * as api from '../types' */
/** @import { Failure } from './failure' */

/** @typedef {{failingSince: number | undefined}} Call */

const WARN_AFTER_MS = 3000;
const WARN_AGAIN_MS = 30_000;
const LEVELS = /** @type {const} */ (['debug', 'info', 'warn']);

/** @param {string} message */
const print = (message) => console.warn(`rasputin: ${message}`);
/** @type {api.Logger} */
const STANDARD_ERROR = { debug: debuglog('rasputin'), info: print, warn: print };

class Journal {
  /** Attempts have failed since this time, and none was answered. */
  #since = Infinity;
  #failedAt = -Infinity;
  #warnedAt = -Infinity;
  /**
   * This is the last warning of the present outage. Other calls are answered during a partial one.
   * @type {{partial: boolean} | undefined}
   */
  #warning;
  #endpoints;
  #logger;

  /**
   * @param {string} endpoints
   * @param {api.Logger} logger
   */
  constructor(endpoints, logger = STANDARD_ERROR) {
    if (!LEVELS.every((level) => typeof logger?.[level] === 'function')) {
      throw invalid('logger must have the methods debug, info and warn, as console does');
    }
    this.#endpoints = endpoints;
    this.#logger = logger;
  }

  /**
   * @param {keyof api.Logger} level
   * @param {string} message
   */
  log(level, message) {
    try {
      this.#logger[level](message);
    } catch {
      // The error of a logger must not take the place of a write's outcome.
    }
  }

  /**
   * @param {Call} call
   * @param {Failure} failure
   * @param {boolean} repeated
   */
  failed(call, { details, message, verdict }, repeated, now = performance.now()) {
    const cause = `${details.reason ?? details.code}: ${message}`;
    if (repeated) this.log('debug', `repeating a call after ${cause}`);
    if (verdict.repeat === 'no' || details.reason === 'CONFLICT') return this.answered(call);
    // Failures with a long idle time between them are not one outage.
    this.#since = now - this.#failedAt > WARN_AGAIN_MS ? now : Math.min(this.#since, now);
    this.#failedAt = now;
    call.failingSince ??= now;
    const ms = now - Math.min(this.#since, call.failingSince);
    // Calls that fail between the answers to others do not make a new outage.
    const isNew = !this.#warning && now - this.#since >= WARN_AFTER_MS;
    if (ms < WARN_AFTER_MS || (!isNew && now - this.#warnedAt < WARN_AGAIN_MS)) return;
    this.#warnedAt = now;
    this.#warning = { partial: call.failingSince < this.#since };
    this.log(
      'warn',
      `calls to ${this.#endpoints} have failed for ${Math.round(ms / 1000)} s; ` +
        `check the endpoints and the cluster; the last failure was ${cause}`,
    );
  }

  /** @param {Call} call */
  answered(call) {
    this.#since = Infinity;
    if (!this.#warning) return;
    const unaffected = this.#warning.partial && call.failingSince === undefined;
    if (unaffected && performance.now() - this.#failedAt < WARN_AGAIN_MS) return;
    this.#warning = undefined;
    this.log('info', `calls to ${this.#endpoints} are answered again`);
  }
}

module.exports = { Journal };
