// The calls for one collection of the type `object`.
'use strict';

const { Readable } = require('node:stream');
const check = require('./arguments');
const { ByteSource } = require('./byte-source');
const { inScope } = require('./caller');
const { Cursor } = require('./cursor');
const { Download } = require('./download');
const { invalid } = require('./errors');
const { guard } = require('./guard');
const { consuming } = require('./spent');
const { objects, putObject } = require('./upload');
const { EMPTY, toBigInt, toNumber, toOptional, toTexts } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller } from './caller' */
/** @import { Message } from './wire' */

/**
 * @param {Message} info
 * @returns {api.ObjectInfo}
 */
function infoOf(info) {
  return {
    name: Buffer.from(info.name),
    version: toBigInt(info.version),
    size: toNumber(info.size),
    crc32c: info.crc32c,
    contentType: info.attributes?.contentType ?? '',
    metadata: toTexts(info.attributes?.metadata ?? []),
    expires: toOptional(info.expires),
  };
}

/**
 * @param {Message} page
 * @returns {api.FolderEntry[]}
 */
function entriesOf(page) {
  /** @type {api.FolderEntry[]} */
  const entries = [];
  for (const info of page.objects) entries.push({ ...infoOf(info), isFolder: false });
  for (const name of page.folders) entries.push({ name: Buffer.from(name), isFolder: true });
  return entries.sort((a, b) => a.name.compare(b.name));
}

/** @param {api.PutOptions} options */
function putOptionsOf(options) {
  if (options.expectedAbsent && options.expectedVersion !== undefined) {
    throw invalid('give at most one of expectedVersion and expectedAbsent');
  }
  return {
    attributes: {
      contentType: check.text(options.contentType, 'contentType'),
      metadata: check.texts(options.metadata, 'metadata'),
    },
    expectedVersion: check.id(options.expectedVersion, 'expectedVersion'),
    expectedAbsent: options.expectedAbsent ? true : undefined,
    expiresAfterMs: check.expiry(options),
  };
}

/** @param {api.ObjectReadOptions} options */
function stateOf(options) {
  return { consistency: check.consistency(options), at: check.id(options.at, 'at') };
}

/** @implements {api.Objects} */
class Objects {
  #caller;
  #collection;

  /**
   * @param {Caller} caller
   * @param {string} collection
   */
  constructor(caller, collection) {
    this.#caller = caller;
    this.#collection = collection;
  }

  /** @type {api.Objects['put']} */
  put(name, data, options = {}) {
    return consuming(() => this.#put(name, data, options));
  }

  /** @type {api.Objects['put']} */
  async #put(name, data, options = {}) {
    const source = new ByteSource(data);
    try {
      const object = this.#request(name, { options: putOptionsOf(options) });
      const { success, version, size, crc32c } = await inScope(this.#caller.plan(options), (plan) =>
        putObject(this.#caller, object, source, plan, Boolean(options.allowEmpty)),
      );
      return success
        ? { success: true, version: toBigInt(version), size: toNumber(size), crc32c }
        : { success: false, version: toOptional(version) };
    } finally {
      source.close();
    }
  }

  /** @type {api.Objects['get']} */
  async get(name, options = {}) {
    const found = await this.#download(name, options);
    return found && { ...found.info, data: Buffer.concat(await found.chunks.toArray()) };
  }

  /** @type {api.Objects['getStream']} */
  async getStream(name, options = {}) {
    const found = await this.#download(name, options);
    if (!found) return null;
    const { chunks } = found;
    // Readable.from would wait for the step under way before it lets the stream be destroyed.
    const body = new Readable({
      read() {
        chunks.next().then(
          ({ value }) => this.push(value ?? null),
          (error) => this.destroy(error),
        );
      },
      destroy(error, done) {
        chunks.close().then(() => done(error));
      },
    });
    return { ...found.info, body };
  }

  /**
   * @param {api.Bytes} name
   * @param {api.DownloadOptions} options
   */
  async #download(name, options) {
    const download = new Download(this.#caller, this.#request(name, stateOf(options)), options);
    /** @type {Cursor<Buffer>} */
    const chunks = new Cursor(this.#caller.plan(options), (plan) => download.steps(plan));
    await chunks.ready();
    return download.info ? { info: infoOf(download.info), chunks } : null;
  }

  /** @type {api.Objects['stat']} */
  async stat(name, options = {}) {
    const request = this.#request(name, stateOf(options));
    const { info } = await this.#caller.call(objects.Stat, request, this.#caller.plan(options));
    return info ? infoOf(info) : null;
  }

  /** @type {api.Objects['delete']} */
  async delete(name, options = {}) {
    const expectedVersion = check.id(options.expectedVersion, 'expectedVersion');
    const request = this.#request(name, { expectedVersion });
    const response = await this.#caller.write(objects.Delete, request, this.#caller.plan(options));
    return {
      success: response.success,
      previousVersion: toOptional(response.previousVersion),
      version: toOptional(response.version),
    };
  }

  /** @type {api.Objects['list']} */
  list(options = {}) {
    return this.#pages(options, EMPTY, (page) => page.objects.map(infoOf));
  }

  /** @type {api.Objects['listByFolder']} */
  listByFolder(options = {}) {
    return this.#pages(options, check.bytes(options.delimiter ?? '/', 'delimiter'), entriesOf);
  }

  /**
   * @template T
   * @param {api.ObjectListOptions} options
   * @param {Uint8Array} delimiter
   * @param {(page: Message) => T[]} itemsOf
   * @returns {api.Cursor<T>}
   */
  #pages(options, delimiter, itemsOf) {
    const caller = this.#caller;
    const request = {
      collection: this.#collection,
      prefix: check.bytes(options.prefix ?? EMPTY, 'prefix'),
      start: check.bytes(options.start ?? EMPTY, 'start'),
      delimiter,
      ...stateOf(options),
    };
    return new Cursor(caller.plan(options), async function* (plan) {
      do {
        const page = await caller.call(objects.List, request, plan);
        request.start = page.nextStart;
        yield itemsOf(page);
      } while (request.start.length > 0);
    });
  }

  /**
   * @param {api.Bytes} name
   * @param {Message} fields
   */
  #request(name, fields) {
    return { collection: this.#collection, name: check.bytes(name, 'the name'), ...fields };
  }
}

guard(Objects, 'Objects');

module.exports = { Objects };
