# frozen_string_literal: true

# This file defines a lock that was acquired, and watches its key [L-14].

module Rasputin
  # It is made by {Client#lock} or {Election#campaign}, and is thread-safe. A holder may pause and
  # lose the lock unawares, so let each write depend on {#guard} or {#token}.
  class HeldLock
    # @return [Guard] a condition for {Commit#compare} and {Transaction#require_key}, which holds
    #   while the lock is held
    attr_reader :guard

    # @api private
    def initialize(transport, lease, place, token)
      @lease = lease
      @guard = Guard.new(**place, version: token)
      watch = Internal::KeyWatch.new(transport, lease.scope, place, transport.timeout(nil))
      @task = Internal::Task.new("lock") do
        follow(watch) until lost?
      ensure
        lease.scope.cancel # A lock that nobody watches counts as lost [L-30].
      end
    end

    # @return [Integer] the fencing token, which is higher for each later holder
    def token = guard.version

    # Tells whether the lock is gone or may go soon. It stays lost, so stop what it protects.
    # @return [Boolean]
    def lost? = @lease.lost?

    # Waits until the lock is lost.
    # @param timeout [Numeric, nil] the most seconds to wait
    # @return [Boolean] whether it is lost
    def wait_until_lost(timeout = nil) = @lease.wait_until_lost(timeout)

    # Frees the lock. After an error, it is free when its time to live has passed.
    # @return [nil]
    def release(timeout: nil)
      @lease.revoke(timeout:)
      @task.join
      nil
    end

    # @return [String] the name of the class and the token
    def inspect = "#<#{self.class.name} token=#{token}>"

    private

    # During an outage, or while the credentials are refused, the lease alone says how long the lock
    # lasts. It would outlast any other refusal, such as that after a drop of the collection.
    def follow(watch)
      @lease.abandon if watch.fetch.any? { |entry| entry&.version != token }
    rescue Error => e
      passing = Internal::Tenure.outage?(e) || e.is_a?(UnauthenticatedError)
      passing ? @lease.scope.pause(Internal::Tenure::PAUSE) : @lease.abandon
    end
  end
end
