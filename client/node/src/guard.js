// Puts the check of its arguments before each public call [L-41]. tools/signatures.js derives what
// a call takes from the declarations, so a call or an option that they lack cannot be used.
'use strict';

const { signals } = require('node:os').constants;
const { invalid } = require('./errors');
const { fieldsOf } = require('./shapes');

/** @type {Record<string, {rejects: boolean, takes: Record<string, any>}>} */
const calls = require('./signatures.json').calls;

/** A class with this method learns of a refused call, and may make its rejected promise. */
const REFUSE = Symbol('refuse');
// The language defines what these take.
const PROTOCOL = ['constructor', 'next', 'return', 'then', 'catch', 'finally'];

/**
 * Leaves out what the language passes to a function that is the callback of `map` or `forEach`, or
 * the listener of an event or of a signal of the process. It is not the program's argument.
 * @param {any[]} given
 */
function ownArguments(given) {
  const [first, second, third] = given;
  if (given.length === 3) {
    const ofArray = Array.isArray(third) && typeof second === 'number' && third[second] === first;
    if (ofArray || (third instanceof Set && second === first)) return [first];
  }
  const ofSignal = Object.entries(signals).some(([name, n]) => name === first && n === second);
  return ofSignal || first instanceof Event ? [] : given;
}

/**
 * Returns a function that returns the arguments of a call, or throws if they do not fit.
 * @param {string} call is like `Client.get`.
 * @returns {(given: any[]) => any[]}
 */
function argumentsCheck(call) {
  /** @type {ReturnType<typeof fieldsOf> | undefined} */
  let parameters;
  /** @param {any[]} given */
  const complaintOf = (given) => {
    parameters ??= fieldsOf(calls[call].takes);
    for (let index = 0; index < parameters.length; index++) {
      const complaint = parameters[index].check(given[index]);
      if (complaint) return complaint(parameters[index].name);
    }
    for (let index = parameters.length; index < given.length; index++) {
      if (given[index] === undefined) continue;
      const names = parameters.map(({ name }) => name).join(', ');
      return `this call takes (${names}); leave the further argument out`;
    }
    return undefined;
  };
  return (given) => {
    if (complaintOf(given) === undefined) return given;
    const own = ownArguments(given);
    const complaint = complaintOf(own);
    if (complaint) throw invalid(`${call}: ${complaint}`);
    return own;
  };
}

/**
 * @param {Function} method
 * @param {string} call
 */
function guarded(method, call) {
  const check = argumentsCheck(call);
  const { rejects } = calls[call];
  /**
   * @this {any}
   * @param {any[]} given
   */
  return function (...given) {
    let checked;
    try {
      if (this === undefined) throw invalid(`${call} has lost its object; pass it with bind`);
      checked = check(given);
    } catch (error) {
      if (!rejects) throw error;
      return this?.[REFUSE]?.(error, given) ?? Promise.reject(error);
    }
    return method.apply(this, checked);
  };
}

/**
 * Guards all methods of a class. It throws if one has no declaration.
 * @param {Function} type
 * @param {string} declared names the interface that the class implements.
 */
function guard({ prototype }, declared) {
  for (const [name, property] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (typeof property.value !== 'function' || PROTOCOL.includes(name)) continue;
    const call = `${declared}.${name}`;
    if (!calls[call]) throw new Error(`declare ${call} in types/, and run npm run signatures`);
    prototype[name] = Object.defineProperty(guarded(property.value, call), 'name', { value: name });
  }
}

module.exports = { REFUSE, argumentsCheck, guard };
