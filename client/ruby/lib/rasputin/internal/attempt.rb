# frozen_string_literal: true

# This file sends one attempt of a call on an established connection.

module Rasputin
  module Internal
    # Each method returns a Failure if the attempt fails.
    class Attempt
      attr_reader :connection, :identity, :seconds

      def initialize(connection, identity, seconds, scope, interceptors)
        @connection = connection
        @identity = identity
        @seconds = seconds
        @scope = scope
        @interceptors = interceptors
        @silence_watch = nil
      end

      # Lets a small call with one response end early if its node falls silent [L-35].
      def under(silence_watch)
        @silence_watch = silence_watch unless @connection.waiting?
        self
      end

      # Returns the only response.
      def unary(rpc, request, seconds = @seconds)
        intercept(:request_response, rpc, request, seconds) do |metadata|
          exchange(rpc, request, metadata, seconds)
        end
      end

      # Yields each response within the time of the attempt, and returns nil after the last.
      def each_response(rpc, request, &block)
        intercept(:server_streamer, rpc, request) do |metadata|
          read_all(rpc, request, metadata, &block)
        end
      end

      # Returns a Call without a deadline. The caller begins it within #intercept, and cancels it.
      def stream(rpc) = @connection.call(rpc.path, nil, @scope)

      # Yields the metadata of a call.
      def intercept(kind, rpc, request = nil, seconds = @seconds, &)
        @interceptors.around(kind, rpc, request, @connection.metadata(@identity), seconds, &)
      end

      private

      def exchange(rpc, request, metadata, seconds)
        transfer = request.bytesize > SilenceWatch::BYTES_MAX
        call = @connection.call(rpc.path, seconds, @scope, transfer:)
        answer = if @silence_watch && !transfer
                   @silence_watch.watch(@connection, call) { call.exchange(request, metadata) }
                 else
                   call.exchange(request, metadata)
                 end
        answer.is_a?(Failure) ? answer : rpc.decode(answer)
      ensure
        call&.cancel
      end

      def read_all(rpc, request, metadata)
        call = @connection.call(rpc.path, @seconds, @scope, transfer: true)
        answer = call.read(nil, request, metadata)
        while answer.is_a?(String)
          response = rpc.decode(answer)
          return response if response.is_a?(Failure)

          yield response
          answer = call.read(nil)
        end
        answer
      ensure
        call&.cancel
      end
    end
  end
end
