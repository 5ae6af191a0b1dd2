// Tests the table of leaders [L-17].
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Client } = require('..');
const { Routes } = require('../src/routes');

const interval = (...bounds) => bounds.map((bound) => Buffer.from(bound));

test('a route replaces what it overlaps', () => {
  const routes = new Routes();
  assert.ok(routes.learn('other', interval('', ''), 'other'));
  for (const [start, end, leader] of [
    ['b', 'g', '1'],
    ['g', 'p', '2'],
    ['p', '', '3'],
    ['e', 'r', '4'],
  ]) {
    assert.ok(routes.learn('c', interval(start, end), leader));
  }
  const found = [...'abehqrz'].map((key) => routes.find('c', Buffer.from(key)).leader);
  assert.deepEqual(found, ['', '1', '4', '4', '4', '3', '3']);
  assert.equal(routes.find('unknown', Buffer.from('e')).leader, '');
});

test('the same route is no news, but is trusted anew', () => {
  const routes = new Routes();
  for (const end of ['', 'm']) {
    assert.ok(routes.learn('c', interval('', end), '1', 0));
    assert.ok(!routes.learn('c', interval('', end), '1', 1000));
    assert.equal(routes.find('c', Buffer.from('a')).due, 1500);
    assert.ok(routes.learn('c', interval('', end), '2', 2000));
  }
});

test('routing is no text', () => {
  assert.throws(() => new Client({ endpoints: '127.0.0.1', routing: 'false' }), /routing/);
});
