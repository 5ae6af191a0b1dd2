# frozen_string_literal: true

# This file holds the keys and values of a cache, with their size and their expiry [L-15].

module Rasputin
  module Internal
    # It is not thread-safe.
    class CachedRows
      # Each row counts with this many further bytes.
      ROW_BYTES = 128
      # Expired rows are looked for once a second. The upper 48 bits of a version are milliseconds.
      SWEEP_STEP = 1000 << 16

      attr_reader :version

      def initialize(bytes_max)
        @bytes_max = bytes_max
        @values = {}
        @expiries = {}
        @bytes = @version = @swept_to = 0
      end

      # Takes an Entry or a KeyChange.
      def apply(change)
        erase(change.key)
        return unless change.value

        @values[change.key] = change.value
        @expiries[change.key] = change.expires if change.expires
        @bytes += ROW_BYTES + change.key.bytesize + change.value.bytesize
      end

      # Notes that all changes up to a version are applied, and frees what had expired by then.
      # The change that reports an expiry may come later, and the row would count until then.
      def advance(version)
        @version = version
        return if version - @swept_to < SWEEP_STEP && @bytes <= @bytes_max

        @swept_to = version
        @expiries.each { |key, expires| erase(key) if expires <= version }
      end

      def check_size
        return if @bytes <= @bytes_max

        raise CacheTooLargeError.new("the cache needs more than #{@bytes_max} bytes; raise " \
                                     "bytes_max, or choose a longer prefix",
                                     code: :resource_exhausted)
      end

      def get(key) = (@values[key] if lives?(key, Clock.wall_ms << 16))

      def with_prefix(prefix)
        now = Clock.wall_ms << 16
        @values.select { |key, _| key.start_with?(prefix) && lives?(key, now) }
      end

      private

      def lives?(key, now) = @expiries.fetch(key, Float::INFINITY) > now

      def erase(key)
        value = @values.delete(key) or return
        @expiries.delete(key)
        @bytes -= ROW_BYTES + key.bytesize + value.bytesize
      end
    end
  end
end
