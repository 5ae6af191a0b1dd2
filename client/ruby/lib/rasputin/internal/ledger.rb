# frozen_string_literal: true

# This file keeps what one run of a transaction wants to write, and lays it over what it reads.

module Rasputin
  module Internal
    # Collections are named in full here, so that a key has one place. Only reads are thread-safe.
    class Ledger
      attr_reader :required

      # It takes CheckedReads or SnapshotReads.
      def initialize(reads)
        @reads = reads
        @writes = {}
        @required = []
        @positions = []
        @appends = []
        @ended = false
      end

      def finish = @ended = true

      # Returns the value of each key. With single, there is one, which may take a plain Get.
      def get(collection, keys, single:)
        check_open
        writes = keys.map { |key| @writes[[collection, key]] }
        needed = keys.reject.with_index { |_, at| writes[at] && !writes[at][:add] }
        stored = @reads.get(collection, needed.uniq, single:) { check_open }
        keys.zip(writes).map do |key, write|
          next stored[key] unless write

          write[:add] ? Adds.value_after(stored[key], write[:add]) : write.dig(:set, :value)
        end
      end

      def scan(collection, start, stop, limit, reverse)
        @reads.in_order do
          check_open
          next {} if Interval.empty?(start, stop) || limit&.zero?

          rows(collection, start, stop, limit, reverse)
        end
      end

      def set(collection, fields)
        fields = after(@writes[[collection, fields[:key]]], fields) if fields[:keep_expiry]
        write(collection, :set, fields)
      end

      def write(collection, kind, fields)
        check_writable
        fields.each_value(&:freeze)
        @writes[[collection, fields[:key]]] = { collection:, kind => fields }
        nil
      end

      def add(collection, fields)
        write(collection, *Adds.join(@writes[[collection, fields[:key]]], fields))
      end

      def append(appends) = push(@appends, *appends)

      def demand(comparison) = push(@required, comparison)

      def position(position) = push(@positions, position)

      # Returns the lists of the commit that write.
      def changes = { operations: @writes.values, positions: @positions, appends: @appends }

      private

      def check_open
        raise Failure.unmet("a transaction cannot be used after its block").to_error if @ended

        @reads.check_running
      end

      def check_writable
        check_open
        @reads.check_writable
      end

      def push(list, *items)
        check_writable
        list.concat(items)
        nil
      end

      # Returns the set that keeps the expiry which an earlier write has left [L-34].
      def after(earlier, fields)
        case earlier
        in nil then fields
        in { set: } then set.merge(value: fields[:value])
        in { add: } then fields.merge(add.slice(:expires_after_ms))
        else fields.except(:keep_expiry)
        end
      end

      def rows(collection, start, stop, limit, reverse)
        own = own_writes(collection, start, stop)
        seen = @reads.scan({ collection:, start:, end: stop, reverse: },
                           limit && (limit + own.values.count(nil)))
        stored = seen.to_h { |entry| [entry.key, entry.value] }
        rows = stored.merge(own).compact.sort
        # A comparison lists its rows in ascending order.
        [rows, seen].each(&:reverse!) if reverse
        if limit && rows.size >= limit
          # What lies behind the last row has no effect on the result, and may change.
          rows = rows.first(limit)
          last = rows.last.first
          reverse ? start = last : stop = Interval.after(last)
          seen = seen.select { |entry| reverse ? entry.key >= last : entry.key <= last }
        end
        @reads.protect(collection, start, stop, seen)
        rows.to_h { |key, row| [key, row.is_a?(Hash) ? Adds.value_after(stored[key], row) : row] }
      end

      # Returns the written keys of the interval, each with a value, an add, or nil for a deletion.
      def own_writes(collection, start, stop)
        @writes.filter_map do |(name, key), write|
          next unless name == collection && key >= start && !Interval.empty?(key, stop)

          [key, write[:add] || write.dig(:set, :value)]
        end.to_h
      end
    end
  end
end
