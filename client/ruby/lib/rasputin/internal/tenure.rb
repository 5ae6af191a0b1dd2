# frozen_string_literal: true

# This file holds the lease of a lock or a member, and makes its waiting calls [L-14] [L-16].

module Rasputin
  module Internal
    # One lease after another, of which the owner must revoke the last. Cancelling the scope stops
    # the renewals and the call under way. One thread uses it at a time.
    class Tenure
      PAUSE = 0.2
      OUTAGE_CODES = [:unavailable, *Failure::UNCERTAIN_CODES].freeze
      OUTAGE_REASONS = %i[overloaded conflict].freeze

      # Tells whether a call that has used up its time may succeed later as it is.
      def self.outage?(error)
        OUTAGE_CODES.include?(error.code) || OUTAGE_REASONS.include?(error.reason)
      end

      attr_reader :lease
      # A patient call has met this error last.
      attr_reader :outage

      def initialize(transport, scope, ttl)
        @transport = transport
        @scope = scope
        @ttl_ms = Arguments.milliseconds(Arguments.required(ttl, "ttl"), "ttl")
        @lease = @outage = nil
      end

      def alive? = !@lease.nil? && !@lease.lost?

      # Sends the request with a living lease, which it grants if need be. It returns nil if the
      # lease was lost, and if it is patient also after an outage.
      def call(rpc, fields, timeout, patient: true)
        call_with_lease(rpc, fields, timeout) if alive? || grant(timeout)
      rescue Error => e
        raise Failure.closed(sent: false).to_error if @scope.cancelled?
        raise unless patient && Tenure.outage?(e)

        @outage = e
        @scope.pause(PAUSE)
        nil
      end

      # Gives the present lease up. One that cannot be revoked ends by itself.
      def revoke(timeout = @transport.attempt_timeout)
        @lease&.revoke(timeout:)
        @lease = nil
      rescue Error
        @lease = nil
      end

      private

      # A lease that counts as lost may live on for a while, and would stand in the way of the next.
      def grant(timeout)
        revoke unless @scope.cancelled?
        granted = Grants.grant(@transport, @ttl_ms, timeout, @scope)
        # A lease that an interrupt takes from its owner would be renewed for ever.
        Thread.handle_interrupt(Workers::DEFERRED) do
          @lease = ClientLease.new(@transport, *granted, @scope)
        end
      rescue NotFoundError
        nil # The lease has ended before its first renewal.
      end

      def call_with_lease(rpc, fields, timeout)
        request = rpc.encode({ **fields, lease_id: @lease.id })
        attempts = @transport.attempts(timeout)
        patience = @transport.waiting_attempt(timeout)
        response = @transport.run(attempts, @lease.scope, patience, waiting: true) do |attempt|
          attempt.unary(rpc, request)
        end
        response if alive?
      rescue ClosedError
        raise if @scope.cancelled?
      rescue NotFoundError
        # The same code says that the collection is missing.
        ended?(timeout) ? @lease.abandon : raise
      end

      def ended?(timeout)
        @transport.call(Api::LEASE[:get], { lease_id: @lease.id }, timeout, scope: @scope)
        false
      rescue NotFoundError
        true
      end
    end
  end
end
