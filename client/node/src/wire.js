// The messages and methods of the API, made from the descriptor file when the library is loaded,
// and the conversions between their fields and the library's own types.
'use strict';

const { readFileSync } = require('node:fs');
const { join } = require('node:path');
const protobuf = require('protobufjs');

/**
 * A message of the API. Its fields are those of the protos, in camel case.
 * @typedef {Record<string, any>} Message
 */

/**
 * @typedef {object} Method
 * @property {string} path
 * @property {(request: Message) => Buffer} encode
 * @property {(bytes: Buffer) => Message} decode
 */

/** @typedef {{low: number, high: number}} Long */

// Without it, protobufjs would round versions to the 53 bits of a number.
if (!protobuf.util.Long) throw new Error('rasputin-client needs protobufjs with the package long');

// The index is the number in FieldDescriptorProto.Type.
const FIELD_TYPES = (
  '- double float int64 uint64 int32 fixed64 fixed32 bool string - - bytes uint32 - ' +
  'sfixed32 sfixed64 sint32 sint64'
).split(' ');
const LABEL_REPEATED = 3;

/**
 * Adds the messages and enums of a file or of a message to `parent`. A map stays a list of
 * entries, as it is on the wire, because protobufjs would lose a key such as `__proto__`.
 * @param {protobuf.Namespace} parent
 * @param {Message[]} messages
 * @param {Message[]} enums
 */
function define(parent, messages, enums) {
  for (const { name, value } of enums) {
    const pairs = value.map((/** @type {Message} */ entry) => [entry.name, entry.number]);
    parent.add(new protobuf.Enum(name, Object.fromEntries(pairs)));
  }
  for (const message of messages) {
    const type = new protobuf.Type(message.name);
    /** @type {string[][]} */
    const members = message.oneofDecl.map(() => []);
    for (const field of message.field) {
      const kind = field.typeName || FIELD_TYPES[field.type];
      const rule = field.label === LABEL_REPEATED ? 'repeated' : undefined;
      type.add(new protobuf.Field(field.jsonName, field.number, kind, rule));
      if (Object.hasOwn(field, 'oneofIndex')) members[field.oneofIndex].push(field.jsonName);
    }
    for (const [index, names] of members.entries()) {
      type.add(new protobuf.OneOf(message.oneofDecl[index].name, names));
    }
    parent.add(type);
    define(type, message.nestedType, message.enumType);
  }
}

/** @type {Message} */
const descriptors = protobuf.Root.fromJSON(require('protobufjs/google/protobuf/descriptor.json'))
  .lookupType('google.protobuf.FileDescriptorSet')
  .decode(readFileSync(join(__dirname, '..', 'api.binpb')));
const root = new protobuf.Root();
for (const file of descriptors.file) {
  define(root.define(file.package), file.messageType, file.enumType);
}
root.resolveAll();

/**
 * Returns the methods of a service by their names.
 * @param {string} topic is the middle of the package's name.
 * @param {string} name
 * @returns {Record<string, Method>}
 */
function service(topic, name) {
  const scope = `rasputin.${topic}.v1`;
  /** @type {Message[]} */
  const methods = descriptors.file
    .flatMap((/** @type {Message} */ file) => (file.package === scope ? file.service : []))
    .find((/** @type {Message} */ found) => found.name === name).method;
  return Object.fromEntries(
    methods.map((method) => {
      const input = root.lookupType(method.inputType);
      const output = root.lookupType(method.outputType);
      /** @type {Method} */
      const made = {
        path: `/${scope}.${name}/${method.name}`,
        encode: (request) => /** @type {Buffer} */ (input.encode(request).finish()),
        decode: (bytes) => output.decode(bytes),
      };
      return [method.name, made];
    }),
  );
}

/**
 * @param {string} type is the full name of a message.
 * @param {Uint8Array} bytes
 * @returns {Message}
 */
function decode(type, bytes) {
  return root.lookupType(type).decode(bytes);
}

/**
 * Returns the names of an enum's values by their numbers.
 * @param {string} type is the full name of the enum.
 * @param {string} prefix is left out of the names.
 */
function namesOf(type, prefix) {
  const values = Object.entries(root.lookupEnum(type).values);
  return new Map(values.map(([name, number]) => [number, name.slice(prefix.length)]));
}

const EMPTY = Buffer.alloc(0);
const scratch = new DataView(new ArrayBuffer(8));

/**
 * @param {bigint} value
 * @returns {Long}
 */
function toLong(value) {
  scratch.setBigUint64(0, value);
  return { high: scratch.getInt32(0), low: scratch.getInt32(4) };
}

/** @param {Long} long */
function toBigInt(long) {
  scratch.setInt32(0, long.high);
  scratch.setInt32(4, long.low);
  return scratch.getBigUint64(0);
}

/**
 * Converts a field in which 0 means "none".
 * @param {Long} long
 */
function toOptional(long) {
  return long.low === 0 && long.high === 0 ? undefined : toBigInt(long);
}

/** @param {Long} long */
function toNumber(long) {
  return (long.high >>> 0) * 2 ** 32 + (long.low >>> 0);
}

/**
 * Converts a field of bytes, which protobufjs may give as an array if it is empty.
 * @param {Buffer | never[]} field
 */
function toBuffer(field) {
  return field.length === 0 ? EMPTY : /** @type {Buffer} */ (field);
}

/**
 * Converts a map. Each name becomes an own property, even `__proto__`.
 * @param {Message[]} entries
 * @returns {Record<string, string>}
 */
function toTexts(entries) {
  return Object.fromEntries(entries.map((entry) => [entry.key, entry.value]));
}

module.exports = {
  EMPTY,
  decode,
  namesOf,
  root,
  service,
  toBigInt,
  toBuffer,
  toLong,
  toNumber,
  toOptional,
  toTexts,
};
