// Tests the watch for silent nodes [L-35].
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Failure } = require('../src/failure');
const { Lookout } = require('../src/lookout');
const { Scope } = require('../src/scope');
const { hang, until } = require('./fake-node');

test('health checks carry the newest token, because a revoked one gets no answer', async (t) => {
  const scope = new Scope();
  t.after(() => scope.end());
  const tokens = [];
  const other = { unary: async (_method, _request, { token }) => tokens.push(token) };
  const lookout = new Lookout({ otherThan: () => ({ link: () => other }) }, scope, 0);
  const unary = () => Promise.reject(Failure.ofSilence());
  const link = { transfers: 0, keptUntil: 0, unary, abandon: hang };
  for (const token of ['former', 'newest']) {
    lookout.watch({ link, credentials: { token } }, new Promise(hang));
  }
  await until(() => tokens.length > 0);
  assert.equal(tokens[0], 'newest');
});
