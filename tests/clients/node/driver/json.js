// Converts between the driver's JSON and the library's types. The fields of the one have the names
// of the other in snake case, so options.js only has to pick them.

const BYTES = new Set([
  'key',
  'keys',
  'value',
  'expectedValue',
  'start',
  'end',
  'prefix',
  'delimiter',
  'stream',
  'name',
  'holder',
  'data',
  'headers',
]);
const BIGINTS = new Set([
  'version',
  'expectedVersion',
  'at',
  'afterVersion',
  'atLeastVersion',
  'lease',
  'claim',
]);
const MAPS = new Set(['labels', 'metadata', 'requiredLabels', 'leaderLabels']);

const camelCase = (name) => name.replace(/_(.)/g, (_all, letter) => letter.toUpperCase());
const snakeCase = (name) => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

function mapFields(object, convert) {
  return Object.fromEntries(Object.entries(object).map(convert));
}

function fromJson(value, field) {
  if (value === null) return undefined;
  if (Array.isArray(value)) return value.map((each) => fromJson(each, field));
  if (BYTES.has(field)) return Buffer.from(value, 'base64');
  if (BIGINTS.has(field)) return BigInt(value);
  if (typeof value !== 'object' || MAPS.has(field)) return value;
  return mapFields(value, ([name, each]) => [camelCase(name), fromJson(each, camelCase(name))]);
}

function toJson(value, field) {
  if (value === undefined || value === null) return null;
  if (Buffer.isBuffer(value)) return value.toString('base64');
  if (typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return value.map((each) => toJson(each));
  if (typeof value !== 'object' || MAPS.has(field)) return value;
  return mapFields(value, ([name, each]) => [snakeCase(name), toJson(each, name)]);
}

const parseCommand = (line) => fromJson(JSON.parse(line));
const printAnswer = (answer) => JSON.stringify(toJson(answer));

function errorOf(error) {
  const { code, reason, message, outcomeUnknown } = error;
  const { oldestVersion, oldestOffset, endOffset, conflict } = error;
  const details = { oldestVersion, oldestOffset, endOffset, conflict };
  return { code, reason, message, outcomeUnknown, ...details };
}

module.exports = { errorOf, parseCommand, printAnswer };
