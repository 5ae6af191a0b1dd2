// Tests the watch for silent nodes [L-35].
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { InterceptingCall } = require('@grpc/grpc-js');
const { parseAddress } = require('../src/address');
const { Failure } = require('../src/failure');
const { Link } = require('../src/link');
const { Lookout } = require('../src/lookout');
const { EMPTY, HEALTH_CHECK } = require('../src/nearest');
const { Scope } = require('../src/scope');
const { hang, until } = require('./fake-node');

test('health checks carry the newest token, because a revoked one gets no answer', async (t) => {
  const scope = new Scope();
  t.after(() => scope.end());
  const tokens = [];
  const other = { unary: async (_method, _request, { token }) => tokens.push(token) };
  const cluster = { othersThan: () => [{ link: () => other }], moveTo: hang };
  const lookout = new Lookout(cluster, scope, 0);
  const unary = () => Promise.reject(Failure.ofSilence());
  const link = { transfers: 0, keptUntil: 0, unary, abandon: hang };
  for (const token of ['former', 'newest']) {
    lookout.watch({ link, credentials: { token } }, new Promise(hang));
  }
  await until(() => tokens.length > 0);
  assert.equal(tokens[0], 'newest');
});

test('a link forgets a call that an interceptor ends at once', async (t) => {
  const cancel = t.mock.fn();
  const start = (_headers, listener) => listener.onReceiveStatus({ code: 7, details: 'denied' });
  const deny = (options, next) => new InterceptingCall(next(options), { start, cancel });
  const link = new Link('127.0.0.1', parseAddress('127.0.0.1:1'), undefined, [deny]);
  await assert.rejects(link.unary(HEALTH_CHECK, EMPTY, {}, Infinity, new Scope()), Failure);
  link.abandon();
  assert.equal(cancel.mock.callCount(), 0);
});
