# frozen_string_literal: true

# This file waits for a lock [L-14].

module Rasputin
  module Internal
    # One call of Client#lock.
    class LockWait
      HOLDER_BYTES = 64 << 10
      # An attempt gets half of this. The answer of a far node may miss a shorter one [L-13].
      CALL_SECONDS_MIN = 2

      def initialize(transport, place, holder, ttl:, wait:, timeout:)
        @transport = transport
        @place = place
        @holder = Limits.at_most(Arguments.bytes(holder, "holder"), HOLDER_BYTES, "holder")
        @wait = Arguments.seconds(wait, "wait") || Float::INFINITY
        @timeout = transport.timeout(timeout)
        @tenure = Tenure.new(transport, transport.scope, ttl)
      end

      # Returns the lock or the value of the block, or nil if the wait ends first.
      def run
        kept = false
        token = acquire or return
        lock = HeldLock.new(@transport, @tenure.lease, @place, token)
        return yield lock if block_given?

        kept = true
        lock
      ensure
        @tenure.revoke unless kept
      end

      private

      def acquire
        no_wait = @wait.zero?
        fields = { **@place, holder: @holder, no_wait: }
        answered = false
        deadline = Clock.now + @wait
        while true # rubocop:disable Style/InfiniteLoop -- Kernel#loop would hide a StopIteration.
          left = no_wait ? @timeout : [deadline - Clock.now, CALL_SECONDS_MIN].max
          answer = @tenure.call(Api::LOCK[:acquire], fields, left.clamp(..@timeout),
                                patient: !no_wait)
          return answer.token if answer&.acquired

          answered ||= !answer.nil?
          break if no_wait ? answered : Clock.now >= deadline
        end
        unanswered unless answered
      end

      def unanswered
        cause = @tenure.outage&.message || "the lease of the wait was lost"
        raise Failure.new(:unavailable, :store_unreachable,
                          "no node has said in time whether the lock is free; check the " \
                          "endpoints and the cluster: #{cause}").to_error
      end
    end
  end
end
