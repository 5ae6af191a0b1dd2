# frozen_string_literal: true

# This file waits for a change with as many calls of Watch as it takes.

module Rasputin
  module Internal
    # One thread uses it at a time.
    class ChangeWait
      # The first call gets at least this long, so that even a short wait has an answer.
      FIRST_CALL_SECONDS = 0.2
      # The answer of a far node may miss a call that is shorter than this [L-13].
      FAR_CALL_SECONDS = 1

      def initialize(transport, scope, fields, timeout)
        @transport = transport
        @scope = scope
        @fields = fields
        @timeout = timeout
        @history = ""
      end

      # Returns a WaitResult. With nil as seconds, it waits for ever.
      def run(after, seconds)
        @after = after || 0
        deadline = Clock.now + (seconds || Float::INFINITY)
        answer = ask(deadline, FIRST_CALL_SECONDS)
        answer = ask(deadline, FAR_CALL_SECONDS) if answer == :missed
        until (changed = answer == :changed) || deadline - Clock.now < Attempts::TIME_MIN
          answer = ask(deadline, Attempts::TIME_MIN)
        end
        @scope.pause(deadline - Clock.now) unless changed
        WaitResult.new(changed:, version: @after)
      end

      # Tells whether a wait would notice that the collection was dropped and made anew.
      def knows_history? = !@history.empty?

      private

      # Returns :changed, :unchanged or :missed. A short call that times out is no failure.
      def ask(deadline, least)
        rpc = Api::CHANGE[:watch]
        attempts = @transport.attempts(@timeout)
        patience = @transport.waiting_attempt(@timeout)
        @transport.run(attempts, @scope, patience, waiting: true) do |attempt|
          request = rpc.encode({ **@fields, after: @after, history: @history })
          # "From now on" must not begin again after a failure, which could hide a change.
          @after = 1 if @after.zero?
          seconds = [[deadline - Clock.now, least].max, attempt.seconds].min
          response = attempt.unary(rpc, request, seconds)
          next note(response) unless response.is_a?(Failure)

          short = seconds < [attempt.seconds, FAR_CALL_SECONDS].min
          short && response.code == :deadline_exceeded ? :missed : response
        end
      end

      def note(response)
        @after = [@after, response.version].max
        @history = response.history unless response.history.empty?
        response.changed ? :changed : :unchanged
      end
    end
  end
end
