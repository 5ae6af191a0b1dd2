# frozen_string_literal: true

# This file defines the calls of a client on keys.

module Rasputin
  class Client
    # Single keys, scans, batches and pipelines.
    module Keys
      # Reads a key. The read is linearizable unless +at+ or +max_staleness+ is given. While
      # many threads keep reading at once, their gets share a pipeline.
      # @param at [Integer, nil] reads the state at this version, which a snapshot holds
      # @param max_staleness [Numeric, nil] lets any replica answer from a state of this age
      # @param read_index [Boolean] asks a quorum, and so relies on no clock
      # @param at_least_version [Integer, nil] waits for this version, as of an earlier write
      # @return [Entry, nil] nil if the key is absent
      def get(key, collection: nil, at: nil, max_staleness: nil, read_index: false,
              at_least_version: nil, timeout: nil)
        @transport.nearest.seek if max_staleness
        @transport.crowd.get do |pipeline|
          if pipeline
            next pipeline.get(key, collection:, at:, max_staleness:, read_index:, at_least_version:,
                                   timeout:).value
          end

          fields = Internal::Operations.reading(at, max_staleness, read_index, at_least_version)
          fields[:key] = Internal::Arguments.key(key)
          fields[:collection] = Internal::Arguments.collection(collection)
          response = @transport.call(Internal::Api::KV[:get], fields, timeout)
          Internal::KeyMessages.get(response.to_h, fields)
        end
      end

      # Writes a key, whatever was there.
      # @param expires_in [Numeric, nil] the seconds after which the value expires
      # @param lease [ClientLease, Integer, nil] the lease, or its id, with which the key ends
      # @param keep_expiry [Boolean] lets an existing key keep its expiry and its lease;
      #   +expires_in+ then applies only to a new key, and without it an absent key raises
      #   {FailedPreconditionError}
      # @param quorum [Boolean] rules out a leader-only acknowledgement
      # @param idempotency_key [String, nil] your own name for this write, of up to 256 bytes; for
      #   24 hours, a repeat from any process changes nothing and gets the first answer
      # @return [SetResult]
      # @raise [AlreadyExistsError] if another write has used the idempotency key
      def set(key, value, collection: nil, expires_in: nil, lease: nil, keep_expiry: false,
              quorum: false, idempotency_key: nil, timeout: nil)
        fields = Internal::Operations.set(key, value, expires_in, lease, keep_expiry:)
        fields[:durability] = Internal::Arguments.durability(quorum)
        write_key(:set, fields, collection, idempotency_key, timeout)
      end

      # Writes a key on exactly one of three conditions. A failed condition is not an error.
      # @param expected_value [String, nil] the key must hold this value
      # @param expected_version [Integer, nil] the key must have this version
      # @param expected_absent [Boolean] the key must not exist
      # @param expires_in [Numeric, nil] see {#set}, also for the arguments that follow it
      # @return [CompareAndSetResult]
      def compare_and_set(key, value, collection: nil, expected_value: nil, expected_version: nil,
                          expected_absent: false, expires_in: nil, lease: nil, keep_expiry: false,
                          idempotency_key: nil, timeout: nil)
        conditions = { expected_value:, expected_version:, expected_absent: }
        fields = Internal::Operations.cas(key, value, expires_in, lease, keep_expiry:, **conditions)
        write_key(:cas, fields, collection, idempotency_key, timeout)
      end

      # Removes a key. A missing key is not an error.
      # @param idempotency_key [String, nil] see {#set}
      # @return [DeleteResult]
      def delete(key, collection: nil, idempotency_key: nil, timeout: nil)
        write_key(:delete, Internal::Operations.key(key), collection, idempotency_key, timeout)
      end

      # Adds to the decimal integer of 64 bits that a key holds. An absent key counts as 0.
      # @param amount [Integer] it may be negative
      # @param expires_in [Numeric, nil] see {#set}; it applies only if the add creates the key
      # @param idempotency_key [String, nil] see {#set}
      # @return [Integer] the sum
      # @raise [FailedPreconditionError] if the value is no such number, or the sum overflows
      def add(key, amount, collection: nil, expires_in: nil, idempotency_key: nil, timeout: nil)
        done = commit(idempotency_key:, timeout:) { _1.add(key, amount, collection:, expires_in:) }
        result = done.results.first
        result.is_a?(Error) ? raise(result) : result.sum
      end

      # Counts keys in the cluster, which sends none. It takes what {#scan} takes. With +limit+, it
      # reads at most so many keys instead.
      # @return [Integer]
      def count(limit: nil, **options, &block)
        Internal::Arguments.no_block(block)
        source = scan_source(limit:, **options) do |fields|
          { **fields, reverse: nil, keys_only: !limit.nil?, count_only: limit.nil? }
        end
        scan = nil
        rows = Cursor.new(@transport) { |scope| scan = source.call(scope) }.count
        rows + scan.counted
      end

      # Removes the keys of an interval that were written before the call. It needs a prefix or a
      # bound, as {#scan} takes them. Later writes survive. It is not atomic: readers see its
      # progress, and after an error some keys may be gone. The timeout applies to each step.
      # @return [Integer] how many keys it has removed
      def delete_interval(prefix: nil, start: nil, stop: nil, collection: nil, timeout: nil, &block)
        Internal::Arguments.no_block(block)
        fields = Internal::Interval.fields(collection:, prefix:, start:, stop:)
        bounds = fields.values_at(:start, :end)
        if bounds.all?(&:empty?) || (prefix && Internal::Arguments.bytes(prefix, :prefix).empty?)
          Internal::Arguments.refuse("pass a prefix that is not empty, or else start or stop; to " \
                                     "delete all keys, drop their collection")
        end
        timeout = @transport.timeout(timeout)
        Internal::Interval.empty?(*bounds) ? 0 : delete_in_steps(fields, timeout)
      end

      # Reads keys in the order of their bytes, as they were at one moment. The timeout applies to
      # the wait for each page [L-8].
      # @example
      #   client.scan(prefix: "user/").lazy.map(&:text).first(10)
      # @param prefix [String, nil] the keys begin with this
      # @param start [String, nil] the keys are not below this one
      # @param stop [String, nil] the keys are below this one
      # @param limit [Integer, nil] the most keys to read
      # @param reverse [Boolean] descends from the end of the interval; +limit+ counts from there
      # @param keys_only [Boolean] leaves the values out
      # @param snapshot [Boolean] keeps {Cursor#version} readable for ten minutes after the scan,
      #   so that {#subscribe} can take it as +after_version+
      # @param each_page [Boolean] reads each page at a moment of its own, so the cluster keeps no
      #   old values; such a scan can show a part of a transaction, as can one with +max_staleness+
      # @param page_size [Integer, nil] the most keys in one page, up to the default of 1,000
      # @param at [Integer, nil] see {#get}, also for the three arguments that follow it
      # @yieldparam entry [Entry]
      # @return [Cursor<Entry>, nil] a cursor, unless a block is given
      # @raise [HistoryGoneError] if the reader pauses for longer than the node keeps the moment
      def scan(prefix: nil, start: nil, stop: nil, collection: nil, limit: nil, keys_only: false,
               snapshot: false, each_page: false, page_size: nil, at: nil, max_staleness: nil,
               read_index: false, at_least_version: nil, reverse: false, timeout: nil, &block)
        source = scan_source(prefix:, start:, stop:, collection:, limit:, keys_only:, snapshot:,
                             each_page:, page_size:, at:, max_staleness:, read_index:,
                             at_least_version:, reverse:, timeout:)
        Internal::Pass.cursor(@transport, block, &source)
      end

      # Sends up to 1,024 independent operations in one call. A batch is not atomic.
      # @example
      #   a, b = client.batch { |batch| batch.get("a").get("b") }
      # @param read_index [Boolean] see {#get}; it applies to a batch that only reads
      # @param quorum [Boolean] rules out leader-only acknowledgements
      # @param at [Integer, nil] see {#get}; the batch may then have only gets
      # @yieldparam batch [Batch]
      # @return [Array] for each operation its result or its {Error}, which is not raised
      # @raise [Error] if no node has answered the batch
      def batch(collection: nil, read_index: false, quorum: false, at: nil, timeout: nil)
        batch = Batch.new
        yield batch
        fields = { collection: Internal::Arguments.collection(collection),
                   consistency: Internal::Arguments.consistency(read_index),
                   durability: Internal::Arguments.durability(quorum),
                   at: Internal::Arguments.version(at, "at"),
                   operations: Internal::Limits.batch(batch.operations) }
        Internal::BatchCall.new(@transport, fields, @transport.timeout(timeout)).run
      end

      # Opens a pipeline. With a block, it closes the pipeline afterwards, which waits for all
      # results and raises the first error that nobody has read. If the block raises, it cancels the
      # pipeline instead. After +exit+ or SIGTERM, it first waits up to five seconds.
      # @example
      #   futures = client.pipeline { |pipeline| keys.map { |key| pipeline.get(key) } }
      #   entries = futures.map(&:value)
      # @param unordered [Boolean] lets operations on one key run in any order, so that the writes
      #   of a busy key need not take a round trip each
      # @yieldparam pipeline [Pipeline]
      # @return [Object] the value of the block, or else the {Pipeline}, which you must close
      def pipeline(unordered: false, &block)
        Internal::Arguments.flag(unordered, "unordered")
        pipeline = nil
        Thread.handle_interrupt(Internal::Workers::DEFERRED) do
          pipeline = Pipeline.new(@transport, @transport.delivery_timeout(nil), unordered:).enlist
        end
        block ? pipeline.use(&block) : pipeline
      ensure
        pipeline&.cancel if block
      end

      private

      # Returns a Proc that makes a Scan for a scope. A block may replace the fields.
      def scan_source(limit: nil, keys_only: false, snapshot: false, each_page: false,
                      page_size: nil, at: nil, max_staleness: nil, read_index: false,
                      at_least_version: nil, reverse: false, timeout: nil, **keys)
        reading = Internal::Operations.reading(at, max_staleness, read_index, at_least_version)
        page_rows = Internal::Arguments.number(page_size, "page_size", 1)
        fields = { keys_only: Internal::Arguments.flag(keys_only, "keys_only"),
                   **Internal::Interval.fields(collection: nil, **keys),
                   reverse: Internal::Arguments.flag(reverse, "reverse"),
                   page_rows_max: page_rows&.clamp(..Internal::Scan::PAGE_ROWS),
                   **Internal::Scan.moment(reading, snapshot, each_page) }
        fields = yield fields if block_given?
        limit = Internal::Arguments.number(limit, "limit")
        timeout = @transport.timeout(timeout)
        @transport.nearest.seek if max_staleness
        proc { |scope| Internal::Scan.new(@transport, scope, fields, timeout, limit:) }
      end

      # The first step removes nothing, so its outcome is never unknown [L-43].
      def delete_in_steps(fields, timeout)
        rpc = Internal::Api::KV[:delete_interval]
        step = @transport.write(rpc, fields, timeout, write: false)
        deleted = step.deleted
        until step.continuation.empty?
          step = @transport.write(rpc, { **fields, continuation: step.continuation }, timeout)
          deleted += step.deleted
        end
        deleted
      rescue Error => e
        raise unless step

        raise e.exception("some keys may be gone, so call delete_interval again for the rest; " \
                          "its last step has failed: #{e.message}")
      end

      def write_key(kind, fields, collection, idempotency_key, timeout)
        fields[:idempotency_key] = Internal::Arguments.idempotency_key(idempotency_key)
        fields[:collection] = Internal::Arguments.collection(collection)
        response = @transport.write(Internal::Api::KV[kind], fields, timeout)
        Internal::KeyMessages.result(kind, response.to_h, fields)
      end
    end
  end
end
