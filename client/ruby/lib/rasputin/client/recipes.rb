# frozen_string_literal: true

# This file defines the calls of a client that give locks, elections and caches.

module Rasputin
  class Client
    # What processes use to work together.
    module Recipes
      # Waits for the lock of a key behind those who asked earlier, with a lease of its own. With a
      # block, it releases the lock afterwards. If that fails, the lock is free after its +ttl+.
      # @example
      #   client.lock("locks/report") do |lock|
      #     client.commit { |commit| commit.compare(lock.guard).set("report", report) }
      #   end
      # @param holder [String] the value of the key while the lock is held, of up to 64 KiB
      # @param ttl [Numeric] the lock of a holder that has died is free after this many seconds
      # @param wait [Numeric, nil] about the most seconds to wait, by default for ever and through
      #   outages; with 0, only a free lock is taken, and an outage is an error
      # @yieldparam lock [HeldLock]
      # @return [Object] the value of the block, or else the {HeldLock}; nil if the wait ends first
      # @raise [UnavailableError] if the wait ends without any answer from a node
      def lock(key, holder: "", ttl: 10, wait: nil, collection: nil, timeout: nil, &block)
        place = place_of(key, collection)
        Internal::LockWait.new(@transport, place, holder, ttl:, wait:, timeout:).run(&block)
      end

      # Names the election at a key, without a call.
      # @return [Election]
      def election(key, collection: nil) = Election.new(@transport, place_of(key, collection))

      # Loads the keys with a prefix into memory, and keeps them up to date. With a block, it closes
      # the cache afterwards.
      # @param bytes_max [Integer] beyond about this size, the cache stops for good and its reads
      #   raise; while it loads a new snapshot, it holds the old state too
      # @yieldparam cache [Cache]
      # @return [Object] the value of the block, or else the {Cache}, which you must close
      # @raise [CacheTooLargeError] if the keys do not fit
      def cache(prefix: nil, collection: nil, bytes_max: 1 << 30, timeout: nil)
        start, stop = Internal::Interval.of(prefix:)
        fields = { collection: Internal::Arguments.collection(collection), start:, end: stop }
        Internal::Arguments.number(Internal::Arguments.required(bytes_max, "bytes_max"),
                                   "bytes_max", 1)
        cache = Cache.new(@transport, fields, bytes_max, @transport.timeout(timeout))
        cache.start
        return yield cache if block_given?

        kept = cache
      ensure
        cache&.close unless kept
      end

      private

      def place_of(key, collection)
        { collection: Internal::Arguments.collection(collection), **Internal::Operations.key(key) }
      end
    end
  end
end
