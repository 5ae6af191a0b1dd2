// Reads an object in steps, and checks its bytes [L-11]. No call is open while the user works on
// them, so a slow reader meets no deadline and holds nothing at the node.
'use strict';

const check = require('./arguments');
const { crc32c, joinCrc32c } = require('./checksums');
const { refusal } = require('./errors');
const { collect } = require('./streams');
const { objects, patient } = require('./upload');
const { toBuffer, toNumber } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

const STEP_BYTES = 8 << 20;

/** @param {number} offset */
function damaged(offset) {
  const message =
    `the bytes of the object are missing or fail their checksum at offset ${offset}; ` +
    'read it again, and check the network and the memory';
  return refusal(message, { code: 'DATA_LOSS', reason: 'DATA_LOSS' });
}

class Download {
  /**
   * This is the ObjectInfo after the first step, if the object exists.
   * @type {Message | undefined}
   */
  info;
  #crc = 0;
  #caller;
  #request;
  #first;
  #offset;
  #end;

  /**
   * @param {Caller} caller
   * @param {Message} request names the object and the state to read.
   * @param {api.DownloadOptions} options
   */
  constructor(caller, request, options) {
    this.#caller = caller;
    this.#request = request;
    this.#first = check.integer(options.offset, 'offset') ?? 0;
    this.#offset = this.#first;
    this.#end = this.#first + (check.integer(options.length, 'length', 1) ?? Infinity);
  }

  /**
   * Yields the chunks of each step.
   * @param {Plan} plan
   */
  async *steps(plan) {
    do {
      const offset = this.#offset;
      const length = Math.min(this.#end - offset, STEP_BYTES - (offset % STEP_BYTES));
      const { responses } = await collect(
        this.#caller,
        objects.Get,
        { ...this.#request, offset, length },
        patient(plan),
        (response) => response.data.length,
      );
      if (responses.length === 0) throw damaged(offset);
      const info = this.info ?? responses[0].info;
      if (!info) return;
      this.info = info;
      this.#end = Math.min(this.#end, toNumber(info.size));
      Object.assign(this.#request, { at: undefined, version: info.version });
      const chunks = responses
        .filter(({ data }) => data.length > 0)
        .map((each) => this.#accept(each));
      if (this.#offset === offset && offset < this.#end) throw damaged(offset);
      const isWhole = this.#first === 0 && this.#offset === toNumber(info.size);
      if (isWhole && this.#crc !== info.crc32c) throw damaged(0);
      yield chunks;
    } while (this.#offset < this.#end);
  }

  /** @param {Message} response */
  #accept(response) {
    const data = toBuffer(response.data);
    const fits =
      toNumber(response.offset) === this.#offset && this.#offset + data.length <= this.#end;
    if (!fits || crc32c(data) !== response.crc32c) throw damaged(this.#offset);
    this.#crc = joinCrc32c(this.#crc, response.crc32c, data.length);
    this.#offset += data.length;
    return data;
  }
}

module.exports = { Download };
