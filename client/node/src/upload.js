// Writes an object: a small one with one Put, a larger one as an upload of chunks [L-11].
'use strict';

const { inScope } = require('./caller');
const { crc32c, joinCrc32c } = require('./checksums');
const { ignore, unmet } = require('./errors');
const { service, toNumber } = require('./wire');

/** @import { ByteSource } from './byte-source' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message, Method } from './wire' */

const objects = service('object', 'ObjectService');

const SMALL_BYTES_MAX = 1 << 20;
const PIECES_UNDER_WAY = 8;
// An upload that cannot be aborted in this time is left to end by itself.
const ABORT_MS = 1000;
// The node counts the chunks of an object range after range.
const PUBLISH_MS_PER_GIB = 500;

/**
 * Returns the plan of a step that carries data.
 * @param {Plan} plan
 * @returns {Plan}
 */
function patient(plan) {
  return { ...plan, attemptMs: Math.max(plan.attemptMs, plan.timeoutMs / 2) };
}

/**
 * @param {Caller} caller
 * @param {Method} method has a request with data.
 * @param {(method: Method) => Promise<Message>} call
 */
function carry({ spareBuffers }, method, call) {
  return spareBuffers ? spareBuffers.lend(method, call) : call(method);
}

/**
 * @param {Caller} caller
 * @param {Message} upload names the upload.
 * @param {number} everyMs
 * @param {Plan} plan
 */
async function keepOpen(caller, upload, everyMs, plan) {
  for (;;) {
    await plan.scope.sleep(everyMs, false);
    // If a failure to prolong matters, the next chunk will tell.
    await caller.call(objects.ProlongUpload, upload, plan).catch(ignore);
  }
}

/**
 * Sends all chunks, and returns the size and checksum of the object.
 * @param {Caller} caller
 * @param {Message} upload names the upload.
 * @param {number} pieceBytes
 * @param {ByteSource} source
 * @param {Plan} plan Its scope ends with the error of the first chunk that fails.
 */
async function sendPieces(caller, upload, pieceBytes, source, plan) {
  const { scope } = plan;
  /** @type {Promise<unknown>[]} */
  const underWay = [];
  const total = { size: 0, crc32c: 0 };
  for (;;) {
    const data = await source.read(pieceBytes, scope);
    if (data.length === 0) break;
    const piece = { ...upload, data, offset: total.size, crc32c: crc32c(data) };
    total.crc32c = joinCrc32c(total.crc32c, piece.crc32c, data.length);
    total.size += data.length;
    const sent = carry(caller, objects.PutPiece, (put) => caller.call(put, piece, patient(plan)));
    underWay.push(sent.catch((error) => scope.end(error)));
    if (underWay.length === PIECES_UNDER_WAY) await underWay.shift();
    scope.check();
  }
  await scope.race(source.checkUnchanged(total.crc32c));
  await Promise.all(underWay);
  scope.check();
  return total;
}

/**
 * @param {Caller} caller
 * @param {Message} object names the object, and has the PutOptions.
 * @param {ByteSource} source
 * @param {Plan} plan
 */
async function putInPieces(caller, object, source, plan) {
  const { uploadId, pieceBytes, prolongEveryMs } = await caller.call(
    objects.BeginUpload,
    { ...object, size: source.size },
    plan,
  );
  const upload = { ...object, uploadId };
  /** @type {Message | undefined} */
  let result;
  try {
    const total = await inScope(plan, (sending) => {
      keepOpen(caller, upload, toNumber(prolongEveryMs), sending).catch(ignore);
      return sendPieces(caller, upload, pieceBytes, source, sending);
    });
    const timeoutMs = plan.timeoutMs + PUBLISH_MS_PER_GIB * Math.floor(total.size / 2 ** 30);
    ({ result } = await caller.write(
      objects.Publish,
      { ...upload, ...total },
      patient({ ...plan, timeoutMs }),
    ));
    return /** @type {Message} */ (result);
  } finally {
    if (!result?.success) {
      await caller
        .call(objects.AbortUpload, upload, caller.plan({ timeoutMs: ABORT_MS }))
        .catch(ignore);
    }
  }
}

/**
 * Returns the PutResponse.
 * @param {Caller} caller
 * @param {Message} object names the object, and has the PutOptions.
 * @param {ByteSource} source
 * @param {Plan} plan has no signal of its own.
 * @param {boolean} allowEmpty
 */
async function putObject(caller, object, source, plan, allowEmpty) {
  const data = await source.read(SMALL_BYTES_MAX + 1, plan.scope);
  if (data.length === 0 && !source.mayBeEmpty && !allowEmpty) {
    throw unmet(
      'the source has given no byte, so nothing was stored; pass one that is at its beginning, ' +
        'or allowEmpty for an empty object',
    );
  }
  if (data.length > SMALL_BYTES_MAX) {
    source.unread(data);
    return putInPieces(caller, object, source, plan);
  }
  // A stream of one message is the same on the wire as a single call.
  const request = { ...object, data, size: data.length, crc32c: crc32c(data) };
  await source.checkUnchanged(request.crc32c);
  return carry(caller, objects.Put, (put) => caller.write(put, request, patient(plan)));
}

module.exports = { objects, patient, putObject };
