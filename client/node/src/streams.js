// The two ways in which calls use streams of answers: for one step of a longer read, and for a
// read that lasts and resumes at other nodes [L-11].
'use strict';

const { encode } = require('./caller');
const { Failure } = require('./failure');
const { ResponseStream } = require('./response-stream');
const { toBigInt } = require('./wire');

/** @import { Caller, Plan } from './caller' */
/** @import { Message, Method } from './wire' */

// The readers of a failed node spread their return over this time.
const RESUME_PAUSE_MAX_MS = 100;

/**
 * Collects the answers of one call until it ends. If the stream breaks after answers with some
 * weight, those count, because the next step goes on behind them.
 * @param {Caller} caller
 * @param {Method} method
 * @param {Message} request
 * @param {Plan} plan
 * @param {(response: Message) => number} weigh
 * @returns {Promise<{responses: Message[], complete: boolean}>}
 */
function collect(caller, method, request, plan, weigh) {
  const bytes = encode(method, request);
  return caller.run(plan, async (route, ms, scope) => {
    const stream = new ResponseStream(route, method, bytes, ms, scope);
    const responses = [];
    let weight = 0;
    try {
      for (;;) {
        const response = await stream.read();
        if (response === undefined) return { responses, complete: true };
        responses.push(response);
        weight += weigh(response);
      }
    } catch (failure) {
      if (weight === 0 || !(failure instanceof Failure)) throw failure;
      caller.cluster.note(route, failure);
    } finally {
      stream.close();
    }
    return { responses, complete: false };
  });
}

/**
 * Finds a node that gives a first answer.
 * @param {Caller} caller
 * @param {Method} method
 * @param {Message} request
 * @param {Plan} plan
 */
function open(caller, method, request, plan) {
  const bytes = encode(method, request);
  return caller.run(plan, async (route, ms, scope) => {
    const stream = new ResponseStream(route, method, bytes, Infinity, scope);
    try {
      return { stream, first: await stream.readMore(ms) };
    } catch (error) {
      stream.close();
      throw error;
    }
  });
}

/**
 * Yields answers for ever, over as many streams as it takes. It fails when no stream has got
 * beyond its first answer for the timeout. Time that the reader spends does not count.
 * @param {Caller} caller
 * @param {Method} method
 * @param {() => Message} resumeRequest is called for each new stream.
 * @param {Plan} plan has no signal of its own.
 * @returns {AsyncGenerator<Message, never>}
 */
async function* follow(caller, method, resumeRequest, plan) {
  const waiting = caller.waiting(plan);
  /** @type {number | undefined} */
  let giveUpAt;
  for (let timeoutMs = plan.timeoutMs; ; ) {
    const { stream, first } = await open(caller, method, resumeRequest(), {
      ...waiting,
      timeoutMs,
    });
    try {
      for (let response = first; ; ) {
        const handedOverAt = performance.now();
        yield response;
        if (giveUpAt !== undefined) giveUpAt += performance.now() - handedOverAt;
        response = await stream.readMore(caller.silenceMs);
        if (getsOn(first, response)) giveUpAt = undefined;
      }
    } catch (failure) {
      if (!(failure instanceof Failure)) throw failure;
      // Even a refusal may concern only this stream, whose credentials have since been renewed.
      caller.cluster.note(stream.route, failure);
      giveUpAt ??= performance.now() + plan.timeoutMs;
      const pauseMs = Math.max(Math.random() * RESUME_PAUSE_MAX_MS, failure.retryAfterMs);
      timeoutMs = giveUpAt - performance.now() - pauseMs;
      if (timeoutMs <= 0 || isFinal(failure)) throw failure.toError(false);
      caller.journal.log('debug', `resuming a stream that broke: ${failure.message}`);
      stream.close();
      await plan.scope.sleep(pauseMs);
    } finally {
      stream.close();
    }
  }
}

/**
 * A partial answer counts only if it moves the mark, because a break drops the rest of it.
 * @param {Message} first
 * @param {Message} later
 */
function getsOn(first, later) {
  return !later.partial || toBigInt(later.completeTo) > toBigInt(first.completeTo);
}

/** @param {Failure} failure */
function isFinal({ details }) {
  const codes = ['OUT_OF_RANGE', 'NOT_FOUND', 'INVALID_ARGUMENT', 'FAILED_PRECONDITION'];
  return codes.includes(details.code);
}

module.exports = { collect, follow };
