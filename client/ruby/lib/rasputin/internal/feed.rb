# frozen_string_literal: true

# This file keeps a long stream of responses going, from node to node.

module Rasputin
  module Internal
    # The stream of a subscription or of a reader of a log. It is read only while the user waits, so
    # the user's own time is not silence, and gRPC's flow control bounds what comes ahead.
    class Feed
      # Other refusals may concern only the old stream, whose credentials have since been renewed.
      FINAL_CODES = %i[out_of_range not_found invalid_argument failed_precondition].freeze
      # The readers of a failed node spread their return over this time.
      RETURN_PAUSE = 0.01..0.1

      def initialize(transport, scope, rpc, timeout)
        @transport = transport
        @scope = scope
        @rpc = rpc
        @timeout = timeout
        @call = @connection = nil
        @unserved = nil
      end

      # Returns the next response. It yields for the fields of the request whenever a stream begins.
      def read
        began = Clock.now
        while (response = @call ? read_on : start(yield)).is_a?(Failure)
          @unserved = @unserved ? @unserved + Clock.now - began : 0
          began = Clock.now
          leave(response)
        end
        @unserved += Clock.now - began if @unserved
        response
      ensure
        drop unless response && !response.is_a?(Failure)
      end

      # Says that a stream has got beyond its first response.
      def served = @unserved = nil

      # Ends the present stream.
      def drop
        @call&.cancel
        @call = nil
      end

      private

      def start(fields)
        request = @rpc.encode(fields)
        patience = @transport.waiting_attempt(@timeout)
        @transport.run(@transport.attempts(@timeout), @scope, patience, waiting: true) do |attempt|
          drop
          @connection = attempt.connection
          @call = attempt.stream(@rpc)
          attempt.intercept(:server_streamer, @rpc, request) do |metadata|
            decode(@call.read(attempt.seconds, request, metadata))
          end
        end
      end

      def read_on = decode(@call.read(@transport.silence_timeout))

      def decode(answer) = answer.is_a?(String) ? @rpc.decode(answer) : answer || Failure.broken

      def leave(failure)
        drop
        if failure.closed? || FINAL_CODES.include?(failure.code) || @unserved >= @timeout
          @unserved = nil
          raise failure.to_error
        end

        @transport.journal.log(:debug, "resuming a stream that broke: #{failure.message}")
        @transport.move_on(@connection)
        @scope.pause(SecureRandom.rand(RETURN_PAUSE))
      end
    end
  end
end
