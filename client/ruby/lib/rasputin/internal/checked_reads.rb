# frozen_string_literal: true

# This file lets each run of a transaction read one state of the store [L-31].

module Rasputin
  module Internal
    # It reads the newest values, and has the cluster check that the earlier ones still hold. A scan
    # must lie within #in_order, and counts as a read only after #protect.
    class CheckedReads
      # These limits are those of rasputin/txn/v1/txn.proto.
      INTERVAL_ROWS = 1000
      KEY_BYTES = 1 << 20

      attr_reader :comparisons

      def initialize(transport, timeout, commits)
        @transport = transport
        @timeout = timeout
        @commits = commits
        @line = ReadLine.new
        @sharing = true
        @values = {}
        @comparisons = []
        # If this is not empty, it stands for all the comparisons.
        @summary = []
        @scan = nil
      end

      def in_order(&) = @line.take_turn(&)

      def check_running
        return unless @commits.conflict

        raise Failure.conflict_error("others have changed what this run has read; let the block " \
                                     "end to run it again", @commits.conflict)
      end

      def check_writable = nil

      # Returns a Hash with the value of each key. It yields when its turn for a call has come.
      def get(collection, keys, single:)
        places = keys.map { |key| [collection, key] }
        @line.take_turn(places, -> { places.all? { @values.key?(_1) } }) do
          yield
          read_for_all(places.reject { @values.key?(_1) }, single)
        end
        places.to_h { |place| [place.last, @values.fetch(place)] }
      end

      # Returns rows that the block must not see before #protect.
      def scan(keys, limit)
        bytes = 0
        fields = { **keys, each_page: true }
        cursor = Cursor.new(@transport) do |scope|
          @scan = Scan.new(@transport, scope, fields, @timeout, limit:)
        end
        rows = cursor.take_while { |entry| (bytes += entry.key.bytesize) <= KEY_BYTES }
        return rows if bytes <= KEY_BYTES

        Arguments.refuse("the scan has more than #{KEY_BYTES} bytes of keys, which a commit " \
                         "cannot compare; give it a limit, or use read_only")
      end

      # Adds the part of the last scan on which its result depends.
      def protect(collection, start, stop, seen)
        parts = seen.empty? ? [[]] : seen.each_slice(INTERVAL_ROWS).to_a
        bounds = [start, *parts.drop(1).map { |part| part.first.key }, stop]
        further = parts.each_with_index.map do |part, index|
          Operations.interval(collection, bounds[index], bounds[index + 1], part)
        end
        check(further, []) unless @comparisons.empty? && @scan.read_at_once?(start, stop)
        @comparisons.concat(further)
      end

      private

      # The gets that wait find their values afterwards. After an error, each makes its own try.
      def read_for_all(own, single)
        return read_first(own.first) if single && @comparisons.empty?

        places = @sharing ? own | @line.wanted.reject { @values.key?(_1) } : own
        read(places)
      rescue InvalidArgumentError
        raise unless places && places.size > own.size

        @sharing = false # Each get may keep within the limits of a commit by itself.
        read(own)
      end

      def read_first(place)
        collection, key = place
        note(place, @transport.call(Api::KV[:get], { collection:, key: }, @timeout))
      end

      def read(places)
        results = check([], places.map { |collection, key| { collection:, get: { key: } } }).results
        places.zip(results.to_a) { |place, result| note(place, result.get) }
      end

      def note(place, found)
        expected = found.found ? { version: found.version } : { absent: true }
        @comparisons << { collection: place[0], key: place[1], **expected }
        @values[place] = (found.value.freeze if found.found)
      end

      def check(further, operations)
        summary = @summary
        @summary = []
        comparisons = (summary.empty? ? @comparisons : summary) + further
        response = @commits.read(comparisons:, operations:)
        if response.success
          @summary = response.summary.to_a
          return response
        end
        return check(further, operations) if response.failed_comparison < summary.size

        @commits.lose(response)
        check_running
      end
    end
  end
end
