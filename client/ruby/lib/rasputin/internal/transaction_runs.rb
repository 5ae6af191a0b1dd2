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
      CONFLICT = ::Object.new.freeze

      def initialize(transport, timeout)
        @transport = transport
        @timeout = timeout
        @deadline = Clock.now + timeout
      end

      def run(&)
        waits = 0
        while CONFLICT.equal?(result = run_once(&))
          wait = Attempts.wait(waits, 0, @deadline - Clock.now, most: WAIT_MAX) || give_up
          raise Failure.closed(sent: false).to_error unless @transport.scope.pause(wait)

          waits += 1
        end
        result
      end

      private

      def run_once
        ledger = Ledger.new(@transport, @timeout)
        result = yield Transaction.new(ledger)
      rescue StandardError => e
        raise if ledger.interrupted? || FINAL.any? { |type| e.is_a?(type) } || !ledger.out_of_date?

        CONFLICT
      else
        ledger.commit ? result : CONFLICT
      ensure
        ledger&.finish
      end

      def give_up
        raise ConflictError.new("others kept changing what the transaction had read until its " \
                                "timeout; nothing was written", code: :aborted, reason: :conflict)
      end
    end
  end
end
