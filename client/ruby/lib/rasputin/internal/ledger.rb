# frozen_string_literal: true

# This file keeps what one run of a transaction has read and wants to write.

module Rasputin
  module Internal
    # Collections are named in full here, so that a key has one place. It is not thread-safe.
    class Ledger
      # These limits are those of rasputin/txn/v1/txn.proto.
      INTERVAL_ROWS = 1000
      KEY_BYTES = 1 << 20

      # Sends a commit. One that cannot write needs no id, and has no unknown outcome.
      def self.commit(transport, fields, timeout, **options)
        rpc = Api::TXN[:commit]
        operations = fields.values_at(:operations, :otherwise, :positions, :appends).compact.flatten
        return transport.call(rpc, fields, timeout, **options) if operations.all? { _1.key?(:get) }

        transport.write(rpc, fields, timeout, **options)
      end

      # The next run waits in this queue, if the commit has named one [L-21].
      attr_reader :queue

      def initialize(transport, timeout, turn, queued_deadline)
        @transport = transport
        @timeout = timeout
        @values = {}
        @writes = {}
        @required = []
        @reads = []
        @positions = []
        @appends = []
        @turn = turn
        @queued_deadline = queued_deadline
        @queue = nil
        @reading = @ended = false
      end

      # Tells whether a read was interrupted or ran out of time, so that no more should be asked.
      def interrupted? = @reading

      def finish = @ended = true

      def get(collection, key)
        check_open
        place = [collection, key]
        add = @writes.dig(place, :add)
        return @writes[place].dig(:set, :value) if @writes.key?(place) && !add

        value = @values.fetch(place) { @values[place] = read(collection, key) }
        add ? Adds.value_after(value, add) : value
      end

      def scan(collection, start, stop, limit)
        check_open
        return {} if Interval.empty?(start, stop) || limit&.zero?

        own = own_writes(collection, start, stop)
        seen = read_rows(collection, start, stop, limit && (limit + own.values.count(nil)))
        stored = seen.to_h { |entry| [entry.key, entry.value] }
        rows = stored.merge(own).compact.sort
        if limit && rows.size >= limit
          # What lies behind the last row has no effect on the result, and may change.
          rows = rows.first(limit)
          seen = seen.take_while { |entry| entry.key <= rows.last.first }
          stop = Interval.after(rows.last.first)
        end
        protect(collection, start, stop, seen)
        rows.to_h { |key, row| [key, row.is_a?(Hash) ? Adds.value_after(stored[key], row) : row] }
      end

      def write(collection, kind, fields)
        check_open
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

      # Tells whether the writes were committed. It returns false after a conflict.
      def commit
        fields = { comparisons: @required + @reads, operations: @writes.values,
                   positions: @positions, appends: @appends }
        return true if fields.values.all?(&:empty?)

        response = send_commit(**fields)
        @queue = response.queue unless response.queue.empty?
        check_conditions(response.failed_comparison) unless response.success
        response.success
      end

      # Tells whether the cluster says that something that was read has changed.
      def out_of_date?
        !@reads.empty? && !send_commit(comparisons: @reads).success
      rescue Error
        false
      end

      private

      def check_open
        unmet("a transaction cannot be used after its block") if @ended
      end

      def push(list, *items)
        check_open
        list.concat(items)
        nil
      end

      def reading
        @reading = true
        yield.tap { @reading = false }
      rescue Error => e
        @reading = e.is_a?(UnavailableError) || e.is_a?(DeadlineExceededError)
        raise
      end

      def send_commit(**fields)
        Ledger.commit(@transport, { **fields, turn: @turn }, @timeout,
                      queued_deadline: @queued_deadline)
      end

      def read(collection, key)
        found = reading { @transport.call(Api::KV[:get], { collection:, key: }, @timeout) }
        expected = found.found ? { version: found.version } : { absent: true }
        @reads << { collection:, key:, **expected }
        found.value.freeze if found.found
      end

      # Returns the written keys of the interval, each with a value, an add, or nil for a deletion.
      def own_writes(collection, start, stop)
        @writes.filter_map do |(name, key), write|
          next unless name == collection && key >= start && !Interval.empty?(key, stop)

          [key, write[:add] || write.dig(:set, :value)]
        end.to_h
      end

      def read_rows(collection, start, stop, limit)
        bytes = 0
        cursor = Cursor.new(@transport) do |scope|
          Scan.new(@transport, scope, { collection:, start:, end: stop }, @timeout, limit:)
        end
        rows = reading { cursor.take_while { |entry| (bytes += entry.key.bytesize) <= KEY_BYTES } }
        return rows if bytes <= KEY_BYTES

        Arguments.refuse("the scan has more than #{KEY_BYTES} bytes of keys, which a commit " \
                         "cannot compare; give it a limit, or read a snapshot")
      end

      def protect(collection, start, stop, seen)
        parts = seen.empty? ? [[]] : seen.each_slice(INTERVAL_ROWS).to_a
        bounds = [start, *parts.drop(1).map { |part| part.first.key }, stop]
        parts.each_with_index do |part, index|
          @reads << Operations.interval(collection, bounds[index], bounds[index + 1], part)
        end
      end

      def check_conditions(failed)
        if failed < @required.size
          unmet("required condition #{failed + 1} does not hold, so nothing was written; if it " \
                "guards a lock, acquire that again")
        elsif !@positions.empty? && failed >= @required.size + @reads.size
          unmet("the claim or the position of a partition has changed, so nothing was written; " \
                "join the group anew")
        end
      end

      def unmet(message) = raise(Failure.unmet(message).to_error)
    end
  end
end
