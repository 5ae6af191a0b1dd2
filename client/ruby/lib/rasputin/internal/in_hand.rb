# frozen_string_literal: true

# This file notes which deliveries only a commit may confirm [L-16].

module Rasputin
  module Internal
    # The delivery that the program of one member works on. All clients of a process share these,
    # because another one may make the commit.
    class InHand
      ALL = ObjectSpace::WeakMap.new
      # These pass by themselves, so a record cannot be their cause for ever.
      OUTAGES = [UnavailableError, DeadlineExceededError, OverloadedError, ConflictError,
                 Timeout::Error, SignalException,
                 *(Timeout::ExitException if defined?(Timeout::ExitException))].freeze
      private_constant :ALL, :OUTAGES

      # Before Ruby 3.3, Timeout ends a block with a +throw+ from this method. Nothing else tells
      # that from a +break+ or +return+, with which a program may skip a record.
      if Timeout::Error.method_defined?(:exception, false)
        TracePoint.new(:call) { Thread.current[:rasputin_timed_out_at] = Clock.now }
                  .enable(target: Timeout::Error.instance_method(:exception))
      end

      class << self
        # Takes the fields of a position, which may be a copy of that of a delivery.
        def note_given(fields) = all.each { _1.note_given(claim_of(fields)) }

        # Runs a transaction, which an outage or an interrupt may end before it has its position.
        def watching_outages
          began = Clock.now
          yield.tap { began = nil }
        rescue *OUTAGES
          outage = true
          raise
        ensure
          all.each { _1.note_outage(began) } if began && (outage || interrupted_since?(began))
        end

        def claim_of(fields)
          [*fields.values_at(:collection, :stream, :group).map { _1.to_s.b },
           fields[:partition] || 0, fields[:claim]]
        end

        private

        def interrupted_since?(time)
          Thread.current.status == "aborting" || Thread.current[:rasputin_timed_out_at]&.>=(time)
        end

        # It is a copy, because other threads may make members meanwhile.
        def all = ALL.keys
      end

      def initialize
        @claim = @since = @given = nil
        ALL[self] = self
      end

      def hold(position)
        @claim = InHand.claim_of(position.to_h)
        @since = Clock.now
        @given = false
      end

      def given? = @given

      def note_given(claim)
        @given = true if claim == @claim
      end

      def note_outage(began)
        @given = true if @since && @since <= began
      end
    end
  end
end
