// Appends records in the background, many in one call [L-16].
'use strict';

const check = require('./arguments');
const { closed, invalid } = require('./errors');
const { warnAtExit } = require('./exit');
const { guard } = require('./guard');
const { log } = require('./log-reader');
const { EMPTY, root } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

// These two limits are those of a ProduceRequest.
const CALL_RECORDS_MAX = 1024;
const CALL_BYTES_MAX = 1 << 20;
const UNANSWERED_BYTES_MAX = 16 << 20;
// Each record counts with this many further bytes, so that empty ones cannot pile up without end.
const RECORD_BYTES = 128;
const RECORD = root.lookupType('rasputin.log.v1.Record');

/** @param {api.NewRecord} record */
function recordOf(record) {
  if (record.key === undefined && record.value === undefined && !record.headers) {
    throw invalid('a record must be an object with a key, a value or headers');
  }
  return {
    key: check.bytes(record.key ?? EMPTY, 'the key of a record'),
    value: check.bytes(record.value ?? EMPTY, 'the value of a record'),
    headers: check.list(record.headers ?? [], 'headers').map((pair) => {
      const [name, value, ...further] = check.list(pair, 'a header');
      if (further.length > 0) throw invalid('a header must be a pair of a name and a value');
      return {
        name: check.bytes(name, 'the name of a header'),
        value: check.bytes(value, 'the value of a header'),
      };
    }),
  };
}

/** @implements {api.Producer} */
class Producer {
  appended = 0;
  /**
   * A record stays here until its call is answered.
   * @type {{record: Message, size: number}[]}
   */
  #queue = [];
  #bytes = 0;
  #closed = false;
  /** @type {{error: unknown} | undefined} */
  #failure;
  /**
   * This resolves when the call under way has ended and the next has begun.
   * @type {Promise<void> | undefined}
   */
  #call;
  #caller;
  #fields;
  #plan;

  /**
   * @param {Caller} caller
   * @param {Message} fields are those that all requests share.
   * @param {Plan} plan
   */
  constructor(caller, fields, plan) {
    this.#caller = caller;
    this.#fields = fields;
    this.#plan = { ...plan, outlastsOverload: true };
  }

  get unconfirmed() {
    return (this.#failure ? this.#queue : []).map(({ record }) => ({
      key: Buffer.from(record.key),
      value: Buffer.from(record.value),
      headers: record.headers.map((/** @type {Message} */ { name, value }) => [
        Buffer.from(name),
        Buffer.from(value),
      ]),
    }));
  }

  /** @type {api.Producer['send']} */
  async send(given) {
    this.#check();
    if (this.#closed) throw closed('producer');
    if (this.#caller.closing) throw closed('client');
    const record = recordOf(given);
    const { key, value, headers } = record;
    const headerBytes = headers.length > 0 ? RECORD.encode({ headers }).finish().length : 0;
    const size = key.length + value.length + headerBytes;
    check.checkSize('the record', size, CALL_BYTES_MAX);
    this.#queue.push({ record, size });
    this.#bytes += size + RECORD_BYTES;
    this.#call ??= this.#produce();
    while (this.#bytes >= UNANSWERED_BYTES_MAX) await this.#call;
    this.#check();
  }

  async flush() {
    const wanted = this.appended + this.#queue.length;
    while (this.appended < wanted && !this.#failure) await this.#call;
    this.#check();
  }

  close() {
    this.#closed = true;
    return this.flush();
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }

  #check() {
    if (!this.#failure) return;
    this.#caller.closers.delete(this.#closeWithClient);
    throw this.#failure.error;
  }

  #closeWithClient = async () => {
    while (this.#call) await this.#call;
    // Another call may have reported the failure meanwhile.
    if (this.#caller.closers.has(this.#closeWithClient)) this.#check();
  };

  #warnOfExit = () => {
    this.#caller.journal.log(
      'warn',
      `the program ends with ${this.#queue.length} unconfirmed records in a Rasputin producer; ` +
        'await its close first',
    );
  };

  async #produce() {
    this.#caller.closers.add(this.#closeWithClient);
    warnAtExit(this.#warnOfExit, true);
    const records = [];
    let total = 0;
    for (const { record, size } of this.#queue) {
      if (records.length === CALL_RECORDS_MAX || total + size > CALL_BYTES_MAX) break;
      records.push(record);
      total += size;
    }
    const count = records.length;
    try {
      await this.#caller.write(log.Produce, { ...this.#fields, records }, this.#plan, count);
      this.#queue.splice(0, count);
      this.#bytes -= total + count * RECORD_BYTES;
      this.appended += count;
    } catch (error) {
      this.#failure = { error };
      this.#bytes = 0;
      const left = this.#queue.length;
      this.#caller.journal.log(
        'warn',
        `a Rasputin producer has given up; unconfirmed has its ${left} records: ${error}`,
      );
    }
    if (!this.#failure) this.#caller.closers.delete(this.#closeWithClient);
    warnAtExit(this.#warnOfExit, false);
    this.#call = this.#queue.length > 0 && !this.#failure ? this.#produce() : undefined;
  }
}

guard(Producer, 'Producer');

module.exports = { Producer, recordOf };
