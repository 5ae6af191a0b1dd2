# frozen_string_literal: true

# This file sends a batch until none of its operations is worth a repeat.

module Rasputin
  module Internal
    # One batch. Each operation keeps its first success, and [L-6] applies to each.
    class BatchCall
      # An operation without a success has the Failure of its latest attempt.
      Slot = Struct.new(:kind, :fields, :result, :failure, :maybe_written, :succeeded)

      def initialize(transport, fields, timeout)
        @transport = transport
        @fields = fields
        @slots = fields[:operations].map { |operation| Slot.new(*operation.first) }
        @write = @slots.any? { |slot| slot.kind != :get }
        @attempts = transport.attempts(timeout, write: @write)
        @answered = false
      end

      def run
        return [] if @slots.empty?

        @write ? @transport.with_id(@slots.size) { |id| send_all(id) } : send_all(nil)
        @slots.map do |slot|
          slot.succeeded ? slot.result : slot.failure.to_error(maybe_written: slot.maybe_written)
        end
      end

      private

      def send_all(request_id)
        rpc = Api::KV[:batch]
        request = rpc.encode({ request_id:, **@fields })
        @transport.run(@attempts) { |attempt| take(attempt.unary(rpc, request)) }
      rescue Error
        raise unless @answered
      end

      # Returns the Failure that decides about the repeat, or true if there is none.
      def take(response)
        if response.is_a?(Failure)
          @slots.each { |slot| note(slot, response) }
          return response
        end
        return take(Failure.broken) unless response.results.size == @slots.size

        @answered = true
        @slots.zip(KeyMessages.results_of(response)) do |slot, result|
          note(slot, KeyMessages.outcome(slot.kind, result, slot.fields))
        end
        most_urgent || true
      end

      def note(slot, outcome)
        return if slot.succeeded

        if outcome.is_a?(Failure)
          slot.failure = outcome
          slot.maybe_written ||= slot.kind != :get && outcome.unknown?
          @attempts.maybe_written! if slot.maybe_written
        else
          slot.succeeded = true
          slot.result = outcome
          # Another user's repeat would execute this write again [L-10].
          @attempts.maybe_written! unless slot.kind == :get
        end
      end

      def most_urgent
        @slots.reject(&:succeeded).map(&:failure).reject { |failure| failure.repeat == :no }
              .max_by { |failure| [failure.retry_after, failure.move_on? ? 1 : 0] }
      end
    end
  end
end
