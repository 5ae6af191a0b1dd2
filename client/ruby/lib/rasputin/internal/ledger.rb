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

      def get(collection, key)
        reading do
          write = @writes[[collection, key]]
          next write.dig(:set, :value) if write && !write[:add]

          value = @reads.get(collection, key)
          write ? Adds.value_after(value, write[:add]) : value
        end
      end

      def scan(collection, start, stop, limit)
        reading do
          Interval.empty?(start, stop) || limit&.zero? ? {} : rows(collection, start, stop, limit)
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

      def reading
        @reads.in_order do
          check_open
          yield
        end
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

      def rows(collection, start, stop, limit)
        own = own_writes(collection, start, stop)
        seen = @reads.scan(collection, start, stop, limit && (limit + own.values.count(nil)))
        stored = seen.to_h { |entry| [entry.key, entry.value] }
        rows = stored.merge(own).compact.sort
        if limit && rows.size >= limit
          # What lies behind the last row has no effect on the result, and may change.
          rows = rows.first(limit)
          seen = seen.take_while { |entry| entry.key <= rows.last.first }
          stop = Interval.after(rows.last.first)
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
