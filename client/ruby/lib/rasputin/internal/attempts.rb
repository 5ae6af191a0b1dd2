# frozen_string_literal: true

# This file decides whether and when a call is repeated [L-2] [L-5].

module Rasputin
  module Internal
    # The history of one call, or of one operation of a pipeline. One thread uses it at a time.
    class Attempts
      FIRST_WAIT = 0.004
      WAIT_MAX = 0.4
      TIME_MIN = 0.05
      OVERLOADS_MAX = 5
      # Programs may seed Kernel#rand, and then all their processes would wait in step.
      CHANCE = SecureRandom

      # Returns the seconds to wait after this many earlier waits, or nil if the call ends.
      def self.wait(waits, retry_after, left, most: WAIT_MAX, chance: CHANCE.rand)
        return if retry_after >= left

        backoff = [FIRST_WAIT * (2**[waits, 16].min), most].min * (1 - (chance / 2))
        advised = retry_after * (1 + (chance / 2))
        [[backoff, advised].max.clamp(..left / 2.0), retry_after].max
      end

      def self.time_min(timeout) = [TIME_MIN, timeout / 8.0].min

      # The latest Failure, or nil.
      attr_reader :last
      # The journal notes the time of the first failure here.
      attr_accessor :failing_since

      # A conflict moves the deadline on to queued_deadline [L-21]. A failure leaves the place,
      # which is one of a CommitGate. With once, there is no repeat.
      def initialize(timeout, endpoints, write:, deadline: Clock.now + timeout,
                     outlasts_overload: false, queued_deadline: deadline, place: nil, once: false)
        @once = once
        @place = place
        @queued_deadline = queued_deadline
        @deadline = deadline
        @time_min = Attempts.time_min(timeout)
        @endpoints = endpoints
        @write = write
        @outlasts_overload = outlasts_overload
        @waits = @overloads = @refusals = @unanswered = 0
        @maybe_written = false
        @last = @explanation = @principal = @handshakes = @unreached = nil
      end

      def left = (@place&.queued? ? [@deadline, @queued_deadline].max : @deadline) - Clock.now

      def time_for_another? = left >= @time_min

      def maybe_written? = @maybe_written

      def maybe_written! = @maybe_written = @write

      # Notes how an attempt by this principal has failed.
      def note(failure, principal)
        @place&.leave
        @last = failure
        note_explanation(failure)
        @deadline = [@deadline, @queued_deadline].max if failure.reason == :conflict
        maybe_written! if failure.unknown?
        @principal ||= principal if @maybe_written
      end

      # Request ids count for each user, so another one could execute the write again [L-10].
      def allows?(principal) = @principal.nil? || @principal == principal

      # Returns the seconds until the next attempt, or nil if there is none.
      def next_wait
        return if @once || !repeat?

        left = self.left
        wait = Attempts.wait(@waits, @last.retry_after, left)
        @waits += 1
        wait if wait && left - wait >= @time_min
      end

      def error(failure = @explanation || @last || Failure.unsent)
        failure.to_error(maybe_written: @maybe_written)
      end

      # Each name needs a failed handshake, but a node need not listen at all its addresses.
      def handshake_failed_everywhere?
        !@last&.handshake_at.nil? && @handshakes&.size == @endpoints.given.size &&
          (@endpoints.addresses - @unreached).empty?
      end

      private

      # A node's reason for not serving stays until each address has got no connection [L-2].
      def note_explanation(failure)
        if failure.unreached
          @explanation = nil if (@unanswered += 1) >= @endpoints.addresses.size
        else
          @explanation = (failure if failure.code == :unavailable && failure.reason)
          @unanswered = 0
        end
      end

      def repeat?
        @unreached = [*@unreached] | [@last.unreached] if @last.unreached
        @handshakes = [*@handshakes] | [@last.handshake_at.endpoint] if @last.handshake_at
        case @last.repeat
        when :yes then !handshake_failed_everywhere?
        when :overload then @outlasts_overload || (@overloads += 1) < OVERLOADS_MAX
        when :each_endpoint then (@refusals += 1) < @endpoints.addresses.size
        end
      end
    end
  end
end
