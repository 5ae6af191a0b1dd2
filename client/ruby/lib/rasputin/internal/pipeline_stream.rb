# frozen_string_literal: true

# This file holds one stream of a pipeline, and the operations for which it owes a result.

module Rasputin
  module Internal
    # After it was opened, only the engine's thread uses it. None of its methods waits.
    class PipelineStream
      # A node says with these that it has executed none of the operations without a result.
      UNEXECUTED = %i[unauthenticated permission_denied unimplemented not_initialized].freeze
      # While a pipeline is owed this many results, a stream is busy for so long after a message.
      BUSY_OPERATIONS = 256
      BUSY_SECONDS = 0.003

      # Returns what the end of a stream means for each operation without a result.
      def self.failure_for_operations(failure)
        # The refusal of one message says nothing about the operations of the others.
        return Failure.new(:unknown, nil, failure.message) if failure.reason == :invalid_argument

        unknown = !UNEXECUTED.include?(failure.reason || failure.code)
        repeat = failure.bare? && unknown ? :yes : failure.repeat
        failure.with_verdict(repeat, unknown:)
      end

      attr_reader :connection, :identity

      def initialize(attempt, intake, patience)
        @connection = attempt.connection
        @identity = attempt.identity
        @intake = intake
        @patience = patience
        @owed = {}.compare_by_identity
        @written_at = 0
        @writing = @leaving = @served = false
        @call = attempt.stream(Api::KV[:pipeline])
      end

      # Returns the stream or a Failure.
      def greet(attempt)
        failure = attempt.intercept(:bidi_streamer, Api::KV[:pipeline]) do |metadata|
          @call.greet(metadata, attempt.seconds)
        end
        failure ? failure.with_verdict(failure.repeat, unknown: false) : self
      end

      # The engine's thread will yield the next response, its FoundValues, or a Failure.
      def read_later
        @call.read_later do |answer|
          @intake.post { yield answer.is_a?(String) ? decode(answer) : answer }
        end
      end

      def writable? = !@writing && !@leaving

      def busy_until(owed_by_all) = owed_by_all >= BUSY_OPERATIONS ? @written_at + BUSY_SECONDS : 0

      def write(operations, now)
        due = now + @patience
        seconds = @patience
        seconds = operations.map(&:deadline).max - now if operations.all? { _1.deadline < due }
        items = operations.map do |operation|
          operation.due = due
          @owed[operation.id] = operation
          { id: operation.id, operation.kind => operation.fields }
        end
        timeout_ms = [(seconds * 1000).ceil, Arguments::UINT32_MAX].min
        request = Api::KV[:pipeline].encode(operations: items, timeout_ms:)
        @writing = true
        @written_at = now
        @call.write_later(request) { @intake.post { @writing = false } }
      end

      # Returns the operation that a result answers, or nil.
      def answered(id)
        @served = true
        @owed.delete(id)
      end

      # A node ends a stream whose user has lost any right. A new one may serve what is left.
      def lost_rights?(failure) = @served && failure.code == :permission_denied

      def owes?(operation) = @owed.key?(operation.id)

      def owed = @owed.values

      def owed_count = @owed.size

      # Returns the time at which the oldest missing result is overdue, or nil.
      def overdue_at = @owed.first&.last&.due

      # Sends no more. Waiting for the results spares their writes an unknown outcome.
      def leave = @leaving = true

      def leaving? = @leaving

      def left? = @leaving && @owed.empty?

      def cancel = @call.cancel

      private

      def decode(bytes) = FoundValues.of(bytes) || Api::KV[:pipeline].decode(bytes)
    end
  end
end
