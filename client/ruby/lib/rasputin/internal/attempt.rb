# frozen_string_literal: true

# This file sends one attempt of a call on an established connection.

module Rasputin
  module Internal
    # Each method returns a Failure if the attempt fails.
    class Attempt
      attr_reader :connection, :identity, :seconds

      def initialize(connection, identity, seconds, scope)
        @connection = connection
        @identity = identity
        @seconds = seconds
        @scope = scope
      end

      # Returns the only response.
      def unary(rpc, request, seconds = @seconds)
        call = @connection.call(rpc.path, seconds, @scope)
        answer = call.exchange(request, @identity.metadata)
        answer.is_a?(Failure) ? answer : rpc.decode(answer)
      ensure
        call&.cancel
      end

      # Yields each response within the time of the attempt, and returns nil after the last.
      def each_response(rpc, request)
        call = @connection.call(rpc.path, @seconds, @scope)
        answer = call.read(nil, request, @identity.metadata)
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

      # Returns a Call without a deadline, which the caller must cancel.
      def stream(rpc) = @connection.call(rpc.path, nil, @scope)
    end
  end
end
