# frozen_string_literal: true

# This file runs the block of a transaction until it commits.

module Rasputin
  module Internal
    # One call of Client#transaction.
    class TransactionRuns
      # A longer wait would leave a busy key to those who have just won it.
      WAIT_MAX = 0.064
      # After these errors the block never runs again: a write may have happened, or time is up.
      FINAL = [OutcomeUnknownError, Timeout::Error].freeze
      # A node answers a wait for a turn within about two seconds.
      TURN_ATTEMPT = 5
      CONFLICT = ::Object.new.freeze

      def initialize(transport, timeout)
        @transport = transport
        @allowed = @timeout = transport.timeout(timeout)
        @allowed_in_queue = transport.delivery_timeout(timeout)
        @began = Clock.now
        @waits = 0
      end

      def run(&)
        ledger = new_ledger(nil)
        while CONFLICT.equal?(result = run_once(ledger, &))
          @transport.journal.log(:debug, "a transaction has met a conflict")
          turn = ledger.queue && await_turn(ledger.queue)
          back_off unless turn
          ledger = new_ledger(turn)
        end
        result
      end

      private

      def new_ledger(turn) = Ledger.new(@transport, @timeout, turn, @began + @allowed_in_queue)

      def left = @began + @allowed - Clock.now

      def back_off
        wait = Attempts.wait(@waits, 0, left, most: WAIT_MAX) || give_up
        raise Failure.closed(sent: false).to_error unless @transport.scope.pause(wait)

        @waits += 1
      end

      # Returns the turn, or nil if the time is over or the backoff must take its place [L-21].
      def await_turn(queue)
        @allowed = @allowed_in_queue
        @transport.turn_lines.in_front(queue, @began, @transport.scope, left) { keep_asking(queue) }
      end

      def keep_asking(queue)
        while (seconds = left).positive?
          attempts = @transport.attempts([seconds, 2 * TURN_ATTEMPT].min)
          turn = @transport.run(attempts, nil, TURN_ATTEMPT, waiting: true) { ask(_1, queue) }
          return turn unless turn.empty?
        end
      rescue Error
        nil
      end

      # A call that the end of the transaction cuts short says nothing against its node.
      def ask(attempt, queue)
        rpc = Api::TXN[:await_turn]
        waited_ms = ((Clock.now - @began) * 1000).ceil
        response = attempt.unary(rpc, rpc.encode(queue:, waited_ms:))
        return response.turn unless response.is_a?(Failure)

        left < Attempts::TIME_MIN && response.code == :deadline_exceeded ? "" : response
      end

      def run_once(ledger)
        result = yield Transaction.new(ledger)
      rescue StandardError => e
        raise if ledger.interrupted? || FINAL.any? { |type| e.is_a?(type) } || !ledger.out_of_date?

        CONFLICT
      else
        ledger.commit ? result : CONFLICT
      ensure
        ledger.finish
      end

      def give_up
        raise ConflictError.new("others kept changing what the transaction had read until its " \
                                "timeout; nothing was written", code: :aborted, reason: :conflict)
      end
    end
  end
end
