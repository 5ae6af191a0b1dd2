// Tests when an endpoint begins a further connection [L-1].
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { test } = require('node:test');
const { parseAddress } = require('../src/address');
const { Endpoint } = require('../src/endpoint');
const { ignore } = require('../src/errors');
const { Scope } = require('../src/scope');

test('no further TLS handshake begins while a node may still finish one', async (t) => {
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const server = net.createServer((socket) => socket.on('error', ignore).resume());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const scope = new Scope();
  t.after(() => {
    scope.end(new Error('the test is over'));
    server.close();
  });
  const endpoint = new Endpoint(parseAddress(`127.0.0.1:${server.address().port}`), scope, []);
  const files = {};
  const dialAt = (ms) => {
    now = ms;
    const done = endpoint.dial(files);
    done.catch(ignore);
    return done;
  };
  const first = dialAt(0);
  const [socket] = await once(server, 'connection');
  await once(socket, 'data');
  assert.equal(dialAt(39_900), first);
  assert.notEqual(dialAt(40_100), first);
});
