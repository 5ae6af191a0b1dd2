# frozen_string_literal: true

# This file chooses the partition of an append from the keys of its records.

module Rasputin
  module Internal
    # It remembers how many partitions collections have. It is thread-safe.
    class Partitioner
      # Others may drop a collection and create it with another number.
      REMEMBER_SECONDS = 10

      def self.of(key, count) = Zlib.crc32(key) % count

      def initialize(transport)
        @transport = transport
        @lock = Mutex.new
        @counts = {}
        @turn = -1
      end

      # Takes the fields of an append. A condition on a changing partition would be useless.
      def choose(collection, append, timeout, spread:)
        keys = append[:records].filter_map { |record| record[:key] }.reject(&:empty?)
        return 0 if keys.empty? && (!spread || append[:expected_offset])

        count = count_of(collection, timeout)
        keys << append[:idempotency_key] if keys.empty? && append[:idempotency_key]
        return @lock.synchronize { @turn += 1 } % count if keys.empty?

        partitions = keys.map { |key| Partitioner.of(key, count) }.uniq
        return partitions.first if partitions.size == 1

        Arguments.refuse("the keys belong to #{partitions.size} partitions, but an append is " \
                         "atomic; append the records of each key by themselves")
      end

      # Returns the partition of a call that names none.
      def only(collection, timeout)
        count = count_of(collection, timeout)
        return 0 if count == 1

        Arguments.refuse("the stream has #{count} partitions; name one with partition")
      end

      def forget(collection) = @lock.synchronize { @counts.delete(collection) }

      private

      def count_of(collection, timeout)
        count, asked_at = @lock.synchronize { @counts[collection] }
        return count if count && Clock.now - asked_at < REMEMBER_SECONDS

        found = @transport.call(Api::COLLECTION[:get_collection], { name: collection }, timeout)
        count = found.collection&.options&.partitions&.nonzero?
        Arguments.refuse("the collection #{collection} is not of the type log") unless count
        @lock.synchronize { @counts[collection] = [count, Clock.now] }
        count
      end
    end
  end
end
