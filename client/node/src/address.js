// Reads the endpoints that a user has typed.
'use strict';

const { isIPv6 } = require('node:net');
const { invalid } = require('./errors');

/**
 * It has an `ip` if it stands for one of several addresses of its host.
 * @typedef {{host: string, port: number, text: string, ip?: string}} Address
 */

const DEFAULT_PORT = 8880;
const FORM = /^(?:\[(?<ipv6>[^\]]+)\]|(?<name>[\w.-]+))(?::(?<port>\d+))?$/;

/**
 * @param {unknown} typed
 * @returns {Address}
 */
function parseAddress(typed) {
  const parts = (typeof typed === 'string' && FORM.exec(typed.trim())?.groups) || {};
  const host = parts.name ?? (isIPv6(parts.ipv6 ?? '') ? parts.ipv6 : undefined);
  const port = Number(parts.port ?? DEFAULT_PORT);
  if (host === undefined || port < 1 || port > 65535) {
    throw invalid(`the endpoint "${typed}" must read host, host:port or [IPv6 address]:port`);
  }
  return { host, port, text: joinAddress(host, port) };
}

/**
 * @param {string} host
 * @param {number} port
 */
function joinAddress(host, port) {
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`;
}

module.exports = { joinAddress, parseAddress };
