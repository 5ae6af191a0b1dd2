// One established gRPC connection, and single attempts on it. A link that has lost its connection
// is replaced, so gRPC's own waits for reconnecting and for resolving names never apply [L-1].
'use strict';

const { isIP } = require('node:net');
const grpc = require('@grpc/grpc-js');
const { joinAddress } = require('./address');
const { checkNode, secureContextOf } = require('./credentials');
const { ignore } = require('./errors');
const { Failure } = require('./failure');

/** @import { Address } from './address' */
/** @import { Credentials, TlsFiles } from './credentials' */
/** @import { Scope } from './scope' */
/** @import { Message, Method } from './wire' */

const { CONNECTING, IDLE, READY } = grpc.connectivityState;
// grpc-js rounds a deadline up, and it must then still fit into a timer.
const DEADLINE_MAX_MS = 2 ** 30;
// On a slow network, a health check would wait behind a larger request.
const WATCHED_BYTES_MAX = 64 << 10;

/** @type {grpc.ChannelOptions} */
const CHANNEL_OPTIONS = {
  'grpc.enable_channelz': 0,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_retries': 0,
  'grpc.max_receive_message_length': -1,
  'grpc.use_local_subchannel_pool': 1,
  'grpc-node.flow_control_window': 1 << 20,
};

/** @param {Buffer} bytes */
const alreadyEncoded = (bytes) => bytes;

/**
 * @param {Credentials} credentials
 * @param {bigint | string} cluster
 */
function headersOf({ token, tag }, cluster) {
  const headers = new grpc.Metadata();
  if (token !== undefined) headers.set('authorization', `Bearer ${token}`);
  if (tag !== undefined) headers.set('rasputin-tag', tag);
  if (cluster) headers.set('rasputin-cluster', String(cluster));
  return headers;
}

/** @param {number} ms */
function deadlineIn(ms) {
  return ms === Infinity ? {} : { deadline: Date.now() + Math.min(Math.ceil(ms), DEADLINE_MAX_MS) };
}

/**
 * Keeps the connection of a call from holding the process, until it next becomes busy. grpc-js has
 * no option for that, so this follows its layers of calls down to the stream of HTTP/2.
 * @param {any} call
 */
function releaseProcess(call) {
  let layer = call;
  while (layer && !layer.http2Stream) {
    layer = layer.call ?? layer.nextCall ?? layer.child ?? layer.underlyingCalls?.at(-1);
  }
  layer?.http2Stream.session?.unref();
}

/**
 * grpc-js keeps the stack that has begun a call. Its frames would keep a dropped cursor alive.
 * @template T
 * @param {() => T} begin
 */
function withoutStack(begin) {
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, 'stackTraceLimit', 0);
  try {
    return begin();
  } finally {
    Reflect.set(Error, 'stackTraceLimit', limit);
  }
}

class Link {
  /** Before this time, a call that fails does not replace the link. */
  keptUntil = 0;
  /** The link carries only calls that last, or only others. Its first call decides [L-12]. */
  forLasting = /** @type {boolean | undefined} */ (undefined);
  /** This many calls are open that may last for ever. */
  lasting = 0;
  /** A single call or a pipeline has got an answer. */
  answered = false;
  /** Unless this is 0, each call carries it, and a node of another cluster refuses [L-18]. */
  cluster = 0n;
  /** The link then had its last answer, or got a watched call while it had none [L-35]. */
  quietSince = 0;
  /** This many streams and large requests are under way. They explain any silence. */
  transfers = 0;
  /** @type {Set<{cancel: () => void} | undefined>} */
  #singleCalls = new Set();
  #open = 0;
  #retired = false;
  #client;
  #channel;

  /**
   * @param {string} ip
   * @param {Address} address
   * @param {TlsFiles | undefined} files
   * @param {grpc.Interceptor[]} interceptors
   */
  constructor(ip, { host, port, text }, files, interceptors) {
    /** @type {grpc.ClientOptions} */
    const options = { ...CHANNEL_OPTIONS, 'grpc.default_authority': text, interceptors };
    let security = grpc.credentials.createInsecure();
    if (files) {
      // gRPC always sends a server name, which TLS forbids to be an IP address.
      options['grpc.ssl_target_name_override'] = isIP(host) ? 'rasputin.invalid' : host;
      security = grpc.credentials.createFromSecureContext(secureContextOf(files), {
        checkServerIdentity: (_name, peer) => checkNode(host, peer),
        rejectUnauthorized: true,
      });
    }
    this.files = files;
    this.#client = new grpc.Client(`dns:${joinAddress(ip, port)}`, security, options);
    this.#channel = this.#client.getChannel();
  }

  /** @param {Scope} scope */
  async connect(scope) {
    let state = this.#channel.getConnectivityState(true);
    while (state === IDLE || state === CONNECTING) {
      await scope.race(
        new Promise((resolve) => this.#channel.watchConnectivityState(state, Infinity, resolve)),
      );
      state = this.#channel.getConnectivityState(true);
    }
    if (state !== READY) throw new Error('the connection broke while it was made');
  }

  get usable() {
    return !this.#retired && this.#channel.getConnectivityState(false) === READY;
  }

  /** Takes no further calls, and closes the connection when the open ones have ended. */
  retire() {
    if (this.#retired) return;
    this.#retired = true;
    if (this.#open === 0) this.#client.close();
  }

  /** Also ends the single calls, which then move on and are repeated. */
  abandon() {
    this.retire();
    for (const call of this.#singleCalls) call?.cancel();
  }

  #callEnded() {
    if (--this.#open === 0 && this.#retired) this.#client.close();
  }

  /**
   * Sends one message and waits for one. It rejects with a Failure, or with the scope's reason.
   * @param {Method} method
   * @param {Buffer} request
   * @param {Credentials} credentials
   * @param {number} ms
   * @param {Scope} scope
   * @param {bigint | string} cluster
   * @returns {Promise<Message>}
   */
  unary(method, request, credentials, ms, scope, cluster = this.cluster) {
    const large = request.length > WATCHED_BYTES_MAX;
    return new Promise((resolve, reject) => {
      /** @type {grpc.ClientUnaryCall | undefined} There is none if an interceptor throws. */
      let call;
      let ended = false;
      const forget = scope.onEnd(() => {
        reject(scope.reason);
        call?.cancel();
      });
      call = this.#client.makeUnaryRequest(
        method.path,
        alreadyEncoded,
        method.decode,
        request,
        headersOf(credentials, cluster),
        deadlineIn(ms),
        (error, response) => {
          ended = true;
          forget();
          this.#singleCalls.delete(call);
          if (large) this.transfers--;
          this.#callEnded();
          if (error) return reject(Failure.ofStatus(error));
          this.answered = true;
          this.quietSince = performance.now();
          resolve(/** @type {Message} */ (response));
        },
      );
      // An interceptor may have answered already.
      if (!ended) this.#singleCalls.add(call);
      if (large) this.transfers++;
      this.#open++;
    });
  }

  /**
   * Sends one small message whose answers come at once, like that of a single call [L-35].
   * @param {Method} method
   * @param {Buffer} request
   * @param {Credentials} credentials
   * @param {number} ms
   */
  shortStream(method, request, credentials, ms) {
    const call = this.#beginStream(method, request, credentials, ms);
    this.#open++;
    this.#singleCalls.add(call);
    call.on('data', () => {
      this.answered = true;
      this.quietSince = performance.now();
    });
    return call.on('error', ignore).once('status', () => {
      this.#singleCalls.delete(call);
      this.#callEnded();
    });
  }

  /**
   * Sends one message, and returns the stream of answers.
   * @param {Method} method
   * @param {Buffer} request
   * @param {Credentials} credentials
   * @param {number} ms is `Infinity` for a stream without a deadline.
   */
  serverStream(method, request, credentials, ms) {
    const call = this.#beginStream(method, request, credentials, ms);
    // Whoever waits for an answer has a timer. A stream that nobody reads must let the program end.
    if (ms === Infinity) call.once('metadata', () => releaseProcess(call));
    return this.#track(call);
  }

  /**
   * @param {Method} method
   * @param {Buffer} request
   * @param {Credentials} credentials
   * @param {number} ms
   */
  #beginStream(method, request, credentials, ms) {
    return withoutStack(() =>
      this.#client.makeServerStreamRequest(
        method.path,
        alreadyEncoded,
        method.decode,
        request,
        headersOf(credentials, this.cluster),
        deadlineIn(ms),
      ),
    );
  }

  /**
   * @param {Method} method
   * @param {Credentials} credentials
   */
  duplexStream(method, credentials) {
    const { path, encode, decode } = method;
    return this.#track(
      this.#client.makeBidiStreamRequest(
        path,
        encode,
        decode,
        headersOf(credentials, this.cluster),
      ),
    );
  }

  /**
   * @template {import('node:events').EventEmitter} T
   * @param {T} call
   */
  #track(call) {
    this.#open++;
    this.transfers++;
    // The event `status` tells of every end, also of an error.
    call.on('error', ignore).once('status', () => {
      this.transfers--;
      this.#callEnded();
    });
    return call;
  }
}

module.exports = { Link, WATCHED_BYTES_MAX };
