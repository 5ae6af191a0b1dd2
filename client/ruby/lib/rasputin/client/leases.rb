# frozen_string_literal: true

# This file defines the calls of a client on client leases.

module Rasputin
  class Client
    # Leases, whose keys end with their owner.
    module Leases
      # Creates a lease, and renews it in the background. With a block, it revokes the lease
      # afterwards. If that fails, the lease is left to end after its time.
      # @example
      #   client.grant_lease(10) do |lease|
      #     client.set("workers/1", "alive", lease:)
      #     work until lease.lost?
      #   end
      # @param ttl [Numeric] the lease ends after this many seconds without a renewal, at least 1
      # @yieldparam lease [ClientLease]
      # @return [Object] the value of the block, or else the {ClientLease}
      def grant_lease(ttl, timeout: nil)
        ttl_ms = Internal::Arguments.milliseconds(ttl, "ttl")
        granted = Internal::Grants.grant(@transport, ttl_ms, timeout)
        return ClientLease.new(@transport, *granted) unless block_given?

        lease = nil
        begin
          # A lease that an interrupt takes from its owner would be renewed for ever.
          Thread.handle_interrupt(Internal::Workers::DEFERRED) do
            lease = ClientLease.new(@transport, *granted)
          end
          yield lease
        ensure
          revoke_briefly(lease) if lease
        end
      end

      # Renews a lease that was granted elsewhere, and goes on renewing it in the background.
      # @param id [Integer] the id of the lease
      # @return [ClientLease]
      # @raise [NotFoundError] if the lease has ended
      def keep_lease(id, timeout: nil)
        renewed = Internal::Grants.renew(@transport, lease_fields(id)[:lease_id], timeout)
        ClientLease.new(@transport, *renewed)
      end

      # Ends a lease, and returns when its keys are deleted. One that has ended is not an error.
      # @param lease [ClientLease, Integer] the lease or its id
      # @return [nil]
      def revoke_lease(lease, timeout: nil)
        lease.abandon if lease.is_a?(ClientLease)
        @transport.call(Internal::Api::LEASE[:revoke], lease_fields(lease), timeout, write: true)
        nil
      end

      # Describes a lease without renewing it.
      # @param lease [ClientLease, Integer] the lease or its id
      # @return [LeaseInfo]
      # @raise [NotFoundError] if the lease has ended
      def describe_lease(lease, timeout: nil)
        found = @transport.call(Internal::Api::LEASE[:get], lease_fields(lease), timeout)
        keys = found.keys.map { |one| LeasedKey.new(collection: one.collection, key: one.key) }
        LeaseInfo.new(ttl: found.ttl_ms / 1000.0, remaining: found.remaining_ms / 1000.0, keys:,
                      more_keys: found.more_keys, user: (found.user unless found.user.empty?))
      end

      # Lists the leases that the caller may describe, ordered by id.
      # @yieldparam lease [ListedLease]
      # @return [Cursor<ListedLease>, nil] a cursor, unless a block is given
      def list_leases(timeout: nil, &block)
        timeout = @transport.timeout(timeout)
        Internal::Pages.cursor(@transport, block) do |after, scope|
          page = @transport.call(Internal::Api::LEASE[:list], { after: }, timeout, scope:)
          leases = page.leases.map do |one|
            ListedLease.new(id: one.lease_id, ttl: one.ttl_ms / 1000.0,
                            user: (one.user unless one.user.empty?))
          end
          [leases, page.next_after.nonzero?]
        end
      end

      private

      def lease_fields(lease)
        { lease_id: Internal::Arguments.lease(Internal::Arguments.required(lease, "lease")) }
      end

      # An error here would hide the result of the block, and a long wait would delay an interrupt.
      def revoke_briefly(lease)
        lease.revoke(timeout: @transport.attempt_timeout)
      rescue Error
        nil
      end
    end
  end
end
