# frozen_string_literal: true

# This file reads the stream of a scan, and goes on at the same moment after a break [L-8].

module Rasputin
  module Internal
    # A source for a Pass. The stream is read only while the user waits, and gRPC's flow control
    # bounds what comes ahead. Cancelling the scope ends it.
    class Scan
      PAGE_ROWS = 1000
      # The version of the first response takes the place of these fields.
      MOMENT_FIELDS = %i[snapshot at_least_version consistency].freeze

      # Checks the arguments that say which moment a scan shows, and returns their fields.
      def self.moment(reading, snapshot, each_page)
        own = { snapshot: Arguments.flag(snapshot, "snapshot"),
                each_page: Arguments.flag(each_page, "each_page") }
        if snapshot && reading.slice(:at, :staleness_max_ms, :at_least_version).any?
          Arguments.refuse("snapshot excludes at, max_staleness and at_least_version")
        end
        Arguments.one_of({ at: reading[:at], **own }, optional: true)
        reading.merge(own)
      end

      # It is the sum of the counts that the responses to count_only have had.
      attr_reader :counted

      def initialize(transport, scope, fields, timeout, limit:)
        @transport = transport
        @scope = scope
        @fields = fields
        @timeout = timeout
        @one_moment = !fields[:each_page] && !fields[:staleness_max_ms]&.positive?
        @rest = fields.slice(:start, :end)
        @moving = fields[:reverse] ? :end : :start
        @left = limit
        @counted = 0
        @ended = limit&.zero? || Interval.empty?(*@rest.values)
        @call = @connection = @covered = @read_version = nil
      end

      def version = @read_version || @fields[:at]

      # The place moves only after the last wait, so an interrupt leaves no gap.
      def fetch
        return if @ended

        response = next_response or return finish
        check_moment(response.read_version) if @one_moment
        # The node keeps a snapshot after a scan that has come to its end.
        @call.read(patience) unless response.more
        rows = take(response)
      ensure
        drop if @ended || !rows
      end

      # Tells whether a single response has read all these keys, and so at one instant.
      def read_at_once?(start, stop)
        first, last = @covered
        !first.nil? && first <= start && (last.empty? || (!stop.empty? && stop <= last))
      end

      private

      def rpc = Api::KV[:scan]

      def patience = [@transport.attempt_timeout, @timeout].min

      def decode(answer) = answer.is_a?(String) ? rpc.decode(answer) : answer

      # Returns nil at the end of the stream.
      def next_response
        attempts = @transport.attempts(@timeout)
        if @call
          answer = decode(@call.read(patience))
          return answer unless answer.is_a?(Failure)

          recover(answer, attempts)
        end
        start(attempts)
      end

      def recover(failure, attempts)
        drop
        @transport.move_on(@connection) if failure.move_on? && !failure.closed?
        attempts.note(failure, nil)
        raise attempts.error if failure.repeat == :no

        @transport.journal.log(:debug, "resuming a scan that broke: #{failure.message}")
        @scope.pause(Attempts.wait(0, failure.retry_after, attempts.left) || raise(attempts.error))
      end

      def start(attempts)
        fields = @read_version ? { **@fields.except(*MOMENT_FIELDS), at: @read_version } : @fields
        request = rpc.encode({ **fields, **@rest, limit: @left })
        @transport.run(attempts, @scope, waiting: true) do |attempt|
          drop
          @connection = attempt.connection
          @call = attempt.stream(rpc)
          attempt.intercept(:server_streamer, rpc, request) do |metadata|
            decode(@call.read(attempt.seconds, request, metadata)) || Failure.broken
          end
        end
      end

      def check_moment(read_version)
        @read_version ||= read_version.nonzero?
        return if @read_version.nil? || @read_version == read_version

        raise Failure.unmet("#{Failure::UPGRADE_ADVICE}: the node shows several moments in one " \
                            "scan").to_error
      end

      def take(response)
        keys_only = @fields[:keys_only]
        @covered = @covered ? [] : [response.covered&.start, response.covered&.end]
        rows = (response.to_h[:rows] || []).map { KeyMessages.entry(_1, _1[:key], keys_only) }
        rows.empty? ? pass(response.resume_key) : move_behind(rows.last.key)
        @counted += response.count
        @left &&= @left - rows.size
        @ended ||= !response.more || @left&.zero? || Interval.empty?(*@rest.values)
        rows
      end

      def move_behind(key)
        @rest[@moving] = @fields[:reverse] ? key : Interval.after(key)
        @ended = @rest[@moving].empty?
      end

      # A response without rows says how far the node has come among absent keys.
      def pass(key)
        reached = @rest[@moving]
        further = @fields[:reverse] ? !key.empty? && !Interval.empty?(key, reached) : key > reached
        @rest[@moving] = key if further
      end

      def finish
        @ended = true
        nil
      end

      def drop
        @call&.cancel
        @call = nil
      end
    end
  end
end
