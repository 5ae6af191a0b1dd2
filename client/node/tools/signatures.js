// Writes src/signatures.json, which says what each call of the declarations takes [L-41].
// src/shapes.js explains the format. With --check, it only says whether the file is up to date.
'use strict';

const { readFileSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');
const ts = require('typescript');

const TYPES = join(__dirname, '..', 'types');
const OUTPUT = join(__dirname, '..', 'src', 'signatures.json');
// The program implements these, and the library calls them.
const IMPLEMENTED_BY_PROGRAMS = ['Logger'];
const KIND_OF_NAME = {
  AbortSignal: 'signal',
  AsyncIterable: 'stream',
  Buffer: 'bytes',
  // A subscription knows its batches by their identity, whatever the program has added to them.
  ChangeBatch: 'dictionary',
  Date: 'date',
  Logger: 'logger',
  ReadonlyMap: 'map',
  Uint8Array: 'bytes',
};
const KIND_OF_FLAG = [
  [ts.TypeFlags.String, 'string'],
  [ts.TypeFlags.Number, 'number'],
  [ts.TypeFlags.BigInt, 'bigint'],
  [ts.TypeFlags.BooleanLiteral, 'boolean'],
];

const program = ts.createProgram([join(TYPES, 'index.d.ts')], {
  strict: true,
  target: ts.ScriptTarget.ES2023,
  module: ts.ModuleKind.Node16,
  lib: ['lib.es2023.d.ts'],
  types: [],
});
const checker = program.getTypeChecker();
const records = new Map();

const isOurs = (symbol) => symbol.declarations[0].getSourceFile().fileName.startsWith(TYPES);
const mayBeUndefined = (type) => checker.getNonNullableType(type) !== type;
const unique = (items) => [...new Map(items.map((each) => [JSON.stringify(each), each])).values()];

/** The tag `@advice` of a field becomes a part of the error for a value that it does not take. */
function adviceOf(field) {
  const tags = field.getJsDocTags(checker).filter(({ name }) => name === 'advice');
  return tags.map(({ text }) => ({ advice: ts.displayPartsToString(text).replace(/\s+/g, ' ') }));
}

function alternativesOf(given) {
  const type = given.isTypeParameter() ? checker.getBaseConstraintOfType(given) : given;
  const absent = ts.TypeFlags.Undefined | ts.TypeFlags.Never;
  return (type.isUnion() ? type.types : [type]).filter((each) => !(each.flags & absent));
}

/** Returns nothing for a type with named fields. */
function simpleShapeOf(type) {
  const name = type.getSymbol()?.name;
  const kind = KIND_OF_FLAG.find(([flag]) => type.flags & flag)?.[1] ?? KIND_OF_NAME[name];
  if (kind) return kind;
  if (type.isStringLiteral()) return { is: type.value };
  if (type.getCallSignatures().length > 0) return 'function';
  if (type.getStringIndexType()) return 'dictionary';
  if (name === 'Iterable' || checker.isArrayLikeType(type)) {
    const items = checker.getTypeArguments(type);
    return { list: shapeOf(name === 'Iterable' ? items.slice(0, 1) : items) };
  }
  const fields = type.getProperties();
  if (fields.length > 0 && fields.every(isOurs)) return undefined;
  throw new Error(`${checker.typeToString(type)} has no check; add one here and in src/shapes.js`);
}

/**
 * Variants without a name or a `type` differ only in which options go together, which their call
 * checks. So they count as one, whose fields are optional unless all require them.
 */
function recordOf(variants) {
  const names = new Set(variants.flatMap((each) => each.getProperties().map(({ name }) => name)));
  const fields = {};
  for (const name of names) {
    const found = variants.flatMap((each) => each.getProperty(name) ?? []);
    const required = found.filter((field) => !mayBeUndefined(checker.getTypeOfSymbol(field)));
    const shape = shapeOf(found.map((field) => checker.getTypeOfSymbol(field)));
    shape.push(...unique(found.flatMap(adviceOf)));
    if (shape.length > 0) fields[required.length < variants.length ? `${name}?` : name] = shape;
  }
  const text = JSON.stringify(fields);
  if (!records.has(text)) records.set(text, records.size);
  return { record: records.get(text) };
}

function shapeOf(types) {
  const simple = [];
  const groups = new Map();
  for (const type of types.flatMap(alternativesOf)) {
    const shape = simpleShapeOf(type);
    if (shape) {
      simple.push(shape);
      continue;
    }
    const tag = type.getProperty('type');
    const name = type.isClassOrInterface() && types.length === 1 ? type.symbol.name : '';
    const group = (tag && checker.getTypeOfSymbol(tag).value) ?? name;
    groups.set(group, [...(groups.get(group) ?? []), type]);
  }
  return [...unique(simple), ...[...groups.values()].map(recordOf)];
}

function callOf(overloads) {
  const takes = {};
  for (const [index, { name }] of overloads[0].parameters.entries()) {
    const all = overloads.map(({ parameters }) => parameters[index]);
    const optional = all.some((each) => checker.isOptionalParameter(each.valueDeclaration));
    takes[optional ? `${name}?` : name] = shapeOf(all.map((each) => checker.getTypeOfSymbol(each)));
  }
  return { rejects: overloads[0].getReturnType().getSymbol()?.name === 'Promise', takes };
}

function callsOf(symbol) {
  const calls = checker
    .getDeclaredTypeOfSymbol(symbol)
    .getProperties()
    .filter((each) => isOurs(each) && !each.name.startsWith('__@'))
    .map((each) => [each.name, checker.getTypeOfSymbol(each).getCallSignatures()]);
  if (calls.every(([, overloads]) => overloads.length === 0)) return [];
  calls.push(['new', checker.getTypeOfSymbol(symbol).getConstructSignatures()]);
  return calls
    .filter(([, overloads]) => overloads.length > 0)
    .map(([name, overloads]) => [`${symbol.name}.${name}`, callOf(overloads)]);
}

const index = checker.getSymbolAtLocation(program.getSourceFile(join(TYPES, 'index.d.ts')));
const calls = checker
  .getExportsOfModule(index)
  .filter(({ name }) => !IMPLEMENTED_BY_PROGRAMS.includes(name))
  .flatMap(callsOf)
  .map(([name, call]) => `"${name}":${JSON.stringify(call)}`);
const lines = (items) => `\n${[...items].join(',\n')}\n`;
const text = `{"calls":{${lines(calls)}},"records":[${lines(records.keys())}]}\n`;
if (!process.argv.includes('--check')) writeFileSync(OUTPUT, text);
else if (readFileSync(OUTPUT, 'utf8') !== text) {
  console.error('src/signatures.json differs from the declarations; run npm run signatures');
  process.exitCode = 1;
}
