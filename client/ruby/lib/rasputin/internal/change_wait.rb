# frozen_string_literal: true

# This file waits for a change with as many calls of Watch as it takes.

module Rasputin
  module Internal
    # One thread uses it at a time.
    class ChangeWait
      # The first call gets at least this long, so that even a short wait has an answer.
      FIRST_CALL_SECONDS = 0.2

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
        changed = ask([deadline - Clock.now, FIRST_CALL_SECONDS].max)
        changed = ask_again(deadline) until changed || deadline - Clock.now < Attempts::TIME_MIN
        @scope.pause(deadline - Clock.now) unless changed
        WaitResult.new(changed:, version: @after)
      end

      private

      # If the end of the wait cuts a call short, the earlier answer still holds.
      def ask_again(deadline)
        ask(deadline - Clock.now)
      rescue DeadlineExceededError
        raise if deadline - Clock.now > FIRST_CALL_SECONDS

        false
      end

      def ask(left)
        rpc = Api::CHANGE[:watch]
        attempts = @transport.attempts([@timeout, left].min)
        patience = @transport.waiting_attempt(@timeout)
        response = @transport.run(attempts, @scope, patience) do |attempt|
          request = rpc.encode({ **@fields, after: @after, history: @history })
          # "From now on" must not begin again after a failure, which could hide a change.
          @after = 1 if @after.zero?
          attempt.unary(rpc, request)
        end
        @after = [@after, response.version].max
        @history = response.history unless response.history.empty?
        response.changed
      end
    end
  end
end
