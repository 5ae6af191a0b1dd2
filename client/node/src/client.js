// The client, from which all calls begin. types/client.d.ts documents it.
'use strict';

const check = require('./arguments');
const { Batch } = require('./batch');
const { Cache } = require('./cache');
const { Caller } = require('./caller');
const { waitForChange, watch } = require('./changes');
const { Collections, collectionName } = require('./collections');
const { commit, noteGiven } = require('./commit');
const { REFUSE, argumentsCheck, guard } = require('./guard');
const { Leases } = require('./leases');
const { Election, acquire } = require('./locks');
const { Logs } = require('./logs');
const { Objects } = require('./objects');
const {
  CAS,
  DELETE,
  GET,
  SET,
  casRequest,
  getRequest,
  keyRequest,
  kv,
  setRequest,
} = require('./operations');
const { Pipeline } = require('./pipeline');
const { Scan, countKeys, deleteInterval } = require('./scan');
const { holdSnapshot } = require('./snapshots');
const { consuming } = require('./spent');
const { Subscribers } = require('./subscribers');
const { subscribe } = require('./subscription');
const { Timeseries } = require('./timeseries');
const { runTransaction } = require('./transaction-runs');

/** @import * as api from '../types' */

const checkConstruction = argumentsCheck('Client.new');

/** @implements {api.Client} */
class Client {
  #caller;

  /** @param {[api.ClientOptions]} given */
  constructor(...given) {
    this.#caller = new Caller(checkConstruction(given)[0]);
    this.collections = new Collections(this.#caller);
    this.leases = new Leases(this.#caller);
    this.subscribers = new Subscribers(this.#caller);
  }

  /** @type {api.Client['get']} */
  async get(key, options = {}) {
    const request = getRequest(key, options);
    const response = await this.#caller.get(request, this.#caller.plan(options));
    return GET.resultOf(response, request.key);
  }

  /** @type {api.Client['set']} */
  async set(key, value, options = {}) {
    const request = setRequest(key, value, options);
    request.idempotencyKey = check.idempotencyKey(options);
    const response = await this.#caller.write(kv.Set, request, this.#caller.plan(options));
    return SET.resultOf(response, request.key);
  }

  /** @type {api.Client['compareAndSet']} */
  async compareAndSet(key, value, options) {
    const request = casRequest(key, value, options);
    request.idempotencyKey = check.idempotencyKey(options);
    const response = await this.#caller.write(kv.Cas, request, this.#caller.plan(options));
    return CAS.resultOf(response, request.key);
  }

  /** @type {api.Client['delete']} */
  async delete(key, options = {}) {
    const request = keyRequest(key, options);
    request.idempotencyKey = check.idempotencyKey(options);
    const response = await this.#caller.write(kv.Delete, request, this.#caller.plan(options));
    return DELETE.resultOf(response, request.key);
  }

  /** @type {api.Client['add']} */
  async add(key, amount, options = {}) {
    const { collection, expiresAfterMs } = options;
    /** @type {api.FullCommit} */
    const given = { operations: [{ type: 'add', collection, key, amount, expiresAfterMs }] };
    const { results } = await commit(this.#caller, given, options);
    return /** @type {api.AddResult} */ (results[0]).sum;
  }

  /** @type {api.Client['count']} */
  async count(options = {}) {
    return countKeys(this.#caller, options);
  }

  /** @type {api.Client['deleteInterval']} */
  async deleteInterval(options) {
    return deleteInterval(this.#caller, options);
  }

  /** @param {api.ScanOptions} options */
  scan(options = {}) {
    return new Scan(this.#caller, options, this.#caller.plan(options));
  }

  /**
   * @param {readonly api.BatchOperation[]} operations
   * @param {api.BatchOptions} options
   * @returns {Promise<any>}
   */
  async batch(operations, options = {}) {
    return consuming(() => new Batch(operations).run(this.#caller, options));
  }

  /** @type {api.Client['pipeline']} */
  pipeline(options = {}) {
    const plan = this.#caller.plan(options, this.#caller.deliveryMs);
    return new Pipeline(this.#caller, plan, !options.unordered);
  }

  /** @type {api.Client['commit']} */
  async commit(given, options = {}) {
    return consuming(() => commit(this.#caller, given, options));
  }

  /** @type {api.Client['transaction']} */
  async transaction(body, options = {}) {
    return runTransaction(this.#caller, body, options);
  }

  /** @type {api.Client['snapshot']} */
  async snapshot(intervals = {}, options = {}) {
    const plan = this.#caller.plan(options);
    return holdSnapshot(this.#caller, intervals, undefined, options.holdMs, plan);
  }

  /** @type {api.Client['prolongSnapshot']} */
  async prolongSnapshot(version, intervals = {}, options = {}) {
    await holdSnapshot(
      this.#caller,
      intervals,
      version,
      options.holdMs,
      this.#caller.plan(options),
    );
  }

  /** @type {api.Client['subscribe']} */
  subscribe(options = {}) {
    return subscribe(this.#caller, options);
  }

  /** @type {api.Client['watch']} */
  watch(key, options = {}) {
    return watch(this.#caller, key, options);
  }

  /** @type {api.Client['waitForChange']} */
  async waitForChange(options) {
    return waitForChange(this.#caller, options);
  }

  /**
   * @param {api.Bytes} key
   * @param {api.LockOptions} options
   * @returns {Promise<any>}
   */
  async lock(key, options = {}) {
    return acquire(this.#caller, key, options);
  }

  /** @type {api.Client['election']} */
  election(key, options = {}) {
    return new Election(this.#caller, key, options);
  }

  /** @type {api.Client['cache']} */
  cache(options = {}) {
    return Cache.open(this.#caller, options);
  }

  /** @type {api.Client['logs']} */
  logs(collection) {
    return new Logs(this.#caller, collectionName(collection));
  }

  /** @type {api.Client['objects']} */
  objects(collection) {
    return new Objects(this.#caller, collectionName(collection));
  }

  /** @type {api.Client['timeseries']} */
  timeseries(collection) {
    return new Timeseries(this.#caller, collectionName(collection));
  }

  close() {
    return this.#caller.close();
  }

  /**
   * A commit with a wrong argument has failed like any other.
   * @param {unknown} _error
   * @param {any[]} given
   */
  [REFUSE](_error, [first]) {
    noteGiven(this.#caller, first?.positions);
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }
}

guard(Client, 'Client');

module.exports = { Client };
