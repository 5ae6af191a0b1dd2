// The files for TLS and the token, their renewal, and the check of a node's certificate [L-10].
'use strict';

const { X509Certificate, createPrivateKey } = require('node:crypto');
const { existsSync, readFileSync } = require('node:fs');
const { isIP } = require('node:net');
const { join, resolve } = require('node:path');
const { createSecureContext } = require('node:tls');
const { invalid } = require('./errors');

/**
 * The content of the files for TLS. The object stays the same as long as they do.
 * @typedef {{ca: Buffer, cert: Buffer | undefined, key: Buffer | undefined}} TlsFiles
 */

/**
 * @typedef {object} Credentials
 * @property {TlsFiles | undefined} tls
 * @property {string | undefined} token
 * @property {string | undefined} tag It names the program, and travels with the token [L-47].
 * @property {string} user Two credentials with the same text here belong to the same user.
 */

const REREAD_AFTER_MS = 1000;
/** @type {WeakMap<TlsFiles, import('node:tls').SecureContext>} */
const contexts = new WeakMap();

/**
 * Runs a step that uses a file, and names the file if it fails.
 * @template T
 * @param {string} path
 * @param {(content: Buffer) => T} use
 */
function useFile(path, use) {
  try {
    return use(readFileSync(path));
  } catch (cause) {
    throw invalid(`cannot use ${path}: ${/** @type {Error} */ (cause).message}`, cause);
  }
}

/** @param {Buffer} content */
function parseToken(content) {
  // A byte order mark counts as white space here.
  const token = content.toString().trim();
  if (!/^[!-~]+$/.test(token)) throw new Error('it must hold one token and nothing else');
  return token;
}

/** @param {Buffer} content */
function checkCertificate(content) {
  new X509Certificate(content.toString());
  return content;
}

/**
 * @param {string} folder
 * @param {boolean} hasToken
 * @returns {TlsFiles}
 */
function readTlsFiles(folder, hasToken) {
  const ca = useFile(join(folder, 'ca.crt'), checkCertificate);
  const certPath = join(folder, 'tls.crt');
  if (hasToken && !existsSync(certPath)) return { ca, cert: undefined, key: undefined };
  const cert = useFile(certPath, checkCertificate);
  const key = useFile(join(folder, 'tls.key'), (content) => {
    if (new X509Certificate(cert).checkPrivateKey(createPrivateKey(content))) return content;
    throw new Error(`it is not the key of ${certPath}`);
  });
  return { ca, cert, key };
}

/**
 * It only compares bytes, because parsing the files costs as much as a handshake.
 * @param {string} folder
 * @param {TlsFiles} files
 */
function stillHolds(folder, { ca, cert, key }) {
  const holds = (/** @type {string} */ name, /** @type {Buffer} */ content) =>
    existsSync(join(folder, name)) && content.equals(readFileSync(join(folder, name)));
  if (!holds('ca.crt', ca)) return false;
  if (cert && key) return holds('tls.crt', cert) && holds('tls.key', key);
  return !existsSync(join(folder, 'tls.crt'));
}

/**
 * Since Node 20.18, `ca.crt` may hold an intermediate authority without its root.
 * @param {TlsFiles} files
 */
function secureContextOf(files) {
  const options = { ...files, allowPartialTrustChain: true };
  const context = contexts.get(files) ?? createSecureContext(options);
  contexts.set(files, context);
  return context;
}

/**
 * Node escapes any comma within a name, so a name cannot pass for two.
 * @param {X509Certificate} certificate
 */
function urisOf(certificate) {
  return (certificate.subjectAltName ?? '').split(', ').filter((name) => name.startsWith('URI:'));
}

/**
 * Returns an error unless the certificate is that of a node with this name or address.
 * @param {string} host
 * @param {{raw: Buffer}} peer
 */
function checkNode(host, peer) {
  const certificate = new X509Certificate(peer.raw);
  if (!(isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host.replace(/\.$/, '')))) {
    return new Error(`the certificate is not valid for ${host}`);
  }
  const uris = urisOf(certificate);
  if (uris.length === 1 && /^URI:spiffe:\/\/[^/]+\/node$/.test(uris[0])) return undefined;
  return new Error('the certificate is not that of a node');
}

class CredentialFiles {
  /** @type {Credentials} */
  #current;
  #readAt = performance.now();
  #certsDir;
  #tokenFile;

  /**
   * @param {string | undefined} certsDir
   * @param {string | undefined} tokenFile
   * @param {string | undefined} tag
   */
  constructor(certsDir, tokenFile, tag) {
    this.#current = { tls: undefined, token: undefined, tag, user: '' };
    // An empty variable of the environment must not switch TLS off, or change the user.
    if (certsDir === '' || tokenFile === '') {
      throw invalid('certsDir and tokenFile must not be empty; leave them out instead');
    }
    if (tokenFile && !certsDir) {
      throw invalid('tokenFile needs certsDir, because a token is never sent without TLS');
    }
    // The program may change its working directory later.
    this.#certsDir = certsDir && resolve(certsDir);
    this.#tokenFile = tokenFile && resolve(tokenFile);
    this.#read();
  }

  /** Returns the same object until the files have changed. */
  current() {
    if (this.#certsDir && performance.now() - this.#readAt >= REREAD_AFTER_MS) this.reread();
    return this.#current;
  }

  reread() {
    this.#readAt = performance.now();
    try {
      this.#read();
    } catch {
      // A renewal may be half done, so the former files go on serving.
    }
  }

  #read() {
    if (!this.#certsDir) return;
    const token = this.#tokenFile ? useFile(this.#tokenFile, parseToken) : undefined;
    let { tls } = this.#current;
    if (!tls || !stillHolds(this.#certsDir, tls)) tls = readTlsFiles(this.#certsDir, !!token);
    if (tls === this.#current.tls && token === this.#current.token) return;
    useFile(join(this.#certsDir, tls.cert ? 'tls.crt' : 'ca.crt'), () => secureContextOf(tls));
    const user = token ?? urisOf(new X509Certificate(String(tls.cert))).join();
    this.#current = { ...this.#current, tls, token, user };
  }
}

module.exports = { CredentialFiles, checkNode, secureContextOf };
