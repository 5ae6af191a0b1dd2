# frozen_string_literal: true

# This file makes the reads of a read-only transaction [L-32].

module Rasputin
  module Internal
    # It reads a snapshot of whole collections, and keeps that readable. It has the methods of
    # CheckedReads, but its reads may overlap.
    class SnapshotReads
      HOLD_SECONDS = (60..600)

      # It takes the snapshot.
      def initialize(transport, timeout, collections)
        @transport = transport
        @timeout = timeout
        @collections = collections
        @hold_seconds = timeout.clamp(HOLD_SECONDS)
        @version = @held_at = nil
        hold
      end

      def in_order = yield

      def check_running = nil

      def check_writable
        raise Failure.unmet("a read-only transaction takes no writes or conditions; leave out " \
                            "read_only").to_error
      end

      def get(collection, keys, single:)
        return keys.to_h { |key| [key, get_one(collection, key)] } if single

        keys.each_slice(Limits::BATCH_OPERATIONS).flat_map { get_batch(collection, _1) }.to_h
      end

      def scan(keys, limit)
        prepare(keys[:collection])
        fields = { **keys, at: @version }
        cursor = Cursor.new(@transport) { Scan.new(@transport, _1, fields, @timeout, limit:) }
        cursor.map { |entry| entry.tap { hold } }
      end

      def protect(*) = nil

      private

      def get_one(collection, key)
        prepare(collection)
        value_of(@transport.call(Api::KV[:get], { collection:, key:, at: @version }, @timeout))
      end

      # It does not repeat for single errors, because what does not fit into the answer never will.
      def get_batch(collection, keys)
        prepare(collection)
        fields = { collection:, at: @version, operations: keys.map { { get: { key: _1 } } } }
        results = @transport.call(Api::KV[:batch], fields, @timeout).results.to_a
        keys.zip(results).map do |key, result|
          [key, result&.get ? value_of(result.get) : get_one(collection, key)]
        end
      end

      def value_of(found) = (found.value.freeze if found.found)

      def prepare(collection)
        return hold if @collections.include?(collection)

        Arguments.refuse("the read-only transaction has no snapshot of the collection " \
                         "#{collection}; name it in collections")
      end

      def hold
        now = Clock.now
        return if @held_at && now - @held_at < @hold_seconds / 3.0

        fields = { intervals: @collections.map { { collection: _1 } }, at: @version,
                   hold_ms: (@hold_seconds * 1000).round }
        @version = @transport.call(Api::TXN[:snapshot], fields, @timeout).version
        @held_at = now
      end
    end
  end
end
