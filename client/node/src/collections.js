// Manages collections, and knows the number of partitions of logs.
'use strict';

const check = require('./arguments');
const { SETTINGS, unmetSettings } = require('./collection-settings');
const { UPGRADE_ADVICE, invalid, unmet } = require('./errors');
const { guard } = require('./guard');
const { EMPTY, decode, namesOf, root, service, toBigInt } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */

const admin = service('admin', 'CollectionService');
const OPTIONS = 'rasputin.type.v1.CollectionOptions';
const TYPES = new Map(
  [...namesOf('rasputin.type.v1.CollectionType', 'COLLECTION_TYPE_')].map(([number, name]) => [
    name.toLowerCase(),
    number,
  ]),
);
// Others may drop a collection, and create one of its name with other partitions.
const REMEMBER_MS = 10_000;

/** @param {unknown} name */
function collectionName(name) {
  return check.required(check.text(name, 'the collection'), 'the collection');
}

/**
 * @param {import('./wire').Message} collection
 * @returns {api.CollectionInfo}
 */
function infoOf({ id, name, type, ready, dropping, overQuota, options }) {
  return {
    id: toBigInt(id),
    name,
    type: [...TYPES].find(([, number]) => number === type)?.[0] ?? 'unspecified',
    ready,
    dropping,
    overQuota,
    options: SETTINGS.read(options ?? decode(OPTIONS, EMPTY)),
  };
}

class PartitionCounts {
  /** This many appends without a key have taken their turn among the partitions. */
  turns = 0;
  /** @type {Map<string, {count: number, askedAt: number}>} */
  #known = new Map();
  #caller;

  /** @param {Caller} caller */
  constructor(caller) {
    this.#caller = caller;
  }

  /**
   * @param {string} name
   * @param {Plan} plan
   * @returns {Promise<number>}
   */
  async get(name, plan) {
    const known = this.#known.get(name);
    const askedAt = performance.now();
    if (known && askedAt - known.askedAt < REMEMBER_MS) return known.count;
    const { collection } = await this.#caller.call(admin.GetCollection, { name }, plan);
    const count = collection?.options?.partitions;
    if (!count) throw invalid(`the collection ${name} is not of the type log`);
    this.#known.set(name, { count, askedAt });
    return count;
  }

  /**
   * Refuses a request that names no partition, unless its stream has only one.
   * @param {import('./wire').Message} request
   * @param {Plan} plan
   */
  async checkNamed({ collection, partition }, plan) {
    if (partition !== undefined) return;
    const count = await this.get(collection, { ...plan, write: false });
    if (count > 1) throw invalid(`the stream has ${count} partitions; name one as partition`);
  }

  /** @param {string} name */
  forget(name) {
    this.#known.delete(name);
  }
}

/** @implements {api.Catalog} */
class Collections {
  #caller;

  /** @param {Caller} caller */
  constructor(caller) {
    this.#caller = caller;
  }

  /** @type {api.Catalog['create']} */
  async create(name, options = {}) {
    const type = TYPES.get(options.type ?? 'kv');
    const request = { name, type, options: SETTINGS.write(options, 'the options') };
    const { collection } = await this.#change(admin.CreateCollection, request, options);
    // Reading the request back gives both sides the same form.
    const bytes = root.lookupType(OPTIONS).encode(Object(request.options)).finish();
    const asked = SETTINGS.read(decode(OPTIONS, Buffer.from(bytes)));
    const names = unmetSettings(asked, SETTINGS.read(collection?.options)).join(', ');
    if (!names) return;
    this.#caller.journal.log(
      'warn',
      `the collection ${name} exists already, and keeps its own ${names}; ` +
        'update it, or choose another name',
    );
  }

  /** @type {api.Catalog['get']} */
  async get(name, options = {}) {
    return infoOf((await this.#read(name, options)).collection);
  }

  /** @type {api.Catalog['list']} */
  async list(options = {}) {
    /** @param {object} request */
    const ask = (request) =>
      this.#caller.call(admin.ListCollections, request, this.#caller.plan(options));
    let page = await ask({});
    const collections = page.collections.map(infoOf);
    while (page.more && page.collections.length > 0) {
      const afterId = page.collections.at(-1).id;
      page = await ask({ afterId });
      const [first] = page.collections;
      if (first && toBigInt(first.id) <= toBigInt(afterId)) {
        throw unmet(`${UPGRADE_ADVICE}: the node repeats a page`);
      }
      collections.push(...page.collections.map(infoOf));
    }
    return { collections, incomplete: false };
  }

  /** @type {api.Catalog['update']} */
  async update(name, options) {
    const { collection, basis } = await this.#read(name, options);
    const wanted = SETTINGS.write(options, 'the options', collection.options);
    const allowDeletion = options.allowDeletion || undefined;
    const request = { name, options: wanted, allowDeletion, ...(basis.length > 0 && { basis }) };
    return infoOf((await this.#change(admin.UpdateCollection, request, options)).collection);
  }

  /** @type {api.Catalog['drop']} */
  async drop(name, options = {}) {
    await this.#change(admin.DropCollection, { name }, options);
  }

  /**
   * @param {string} name
   * @param {api.CallOptions} options
   */
  async #read(name, options) {
    const request = { name: collectionName(name) };
    return await this.#caller.call(admin.GetCollection, request, this.#caller.plan(options));
  }

  /**
   * @param {import('./wire').Method} method
   * @param {import('./wire').Message} request
   * @param {api.CallOptions} options
   */
  async #change(method, request, options) {
    const name = collectionName(request.name);
    try {
      return await this.#caller.call(method, request, {
        ...this.#caller.plan(options),
        write: true,
      });
    } finally {
      this.#caller.partitions.forget(name);
    }
  }
}

guard(Collections, 'Catalog');

module.exports = { Collections, PartitionCounts, collectionName };
