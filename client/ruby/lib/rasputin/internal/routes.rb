# frozen_string_literal: true

# This file remembers which node leads the range of a key, and reads that from a lookup [L-17].

module Rasputin
  module Internal
    # It uses no network. Any thread may read the routes while one thread learns.
    class Routes
      TRUST_SECONDS = 0.5
      # Beyond this size the client forgets all routes, and learns anew those that it uses.
      BYTES_MAX = 16 << 20
      ROUTE_BYTES = 128
      NO_BOUND = "".b.freeze

      # It reaches from its start to that of the next one. The leader is nil if it is unknown.
      Route = Struct.new(:start, :leader, :due)
      # The first route of each collection has an empty start.
      UNKNOWN = [Route.new(NO_BOUND, nil, 0).freeze].freeze

      class << self
        # Returns the keys of a lookup's range. A bound in another collection does not limit them.
        def interval_of(lookup)
          range = lookup.route.range
          prefix = [range.collection_id].pack("Q>")
          [range.start_key, range.end_key].map do |full|
            full.b.start_with?(prefix) ? full.b.delete_prefix(prefix) : NO_BOUND
          end
        end

        def leader_of(lookup)
          store = lookup.stores.find { |one| one.store_id == lookup.route.leader_store_id }
          store && address_of(store)
        end

        # Returns the addresses of the stores and of their nodes, whose stores' ports are adjacent.
        def addresses_in(lookup)
          lookup.stores.flat_map do |store|
            address = address_of(store) or next []
            number = store.locality["rasputin/store-number"].to_i
            next address unless store.locality["rasputin/node"] && number > 1

            host, _, port = address.rpartition(":")
            [address, "#{host}:#{port.to_i - number + 1}"]
          end
        end

        private

        def address_of(store)
          Endpoints.parse(store.client_address)
        rescue InvalidArgumentError
          nil
        end
      end

      def initialize
        @tables = {}
        @bytes = 0
      end

      def find(collection, key)
        table = @tables[collection] || UNKNOWN
        table.size == 1 ? table[0] : table[index_behind(table, key) - 1]
      end

      # Gives an interval its leader, and tells whether that is news.
      def learn(collection, start, stop, leader, now = Clock.now)
        forget if @bytes > BYTES_MAX
        table = @tables[collection] || UNKNOWN
        first = table.bsearch_index { |route| route.start >= start } || table.size
        last = stop.empty? ? table.size : index_behind(table, stop)
        fresh = [Route.new(start, leader, now + TRUST_SECONDS)]
        fresh << table[last - 1].dup.tap { |rest| rest.start = stop } unless stop.empty?
        @tables[collection] = table.take(first) + fresh + table.drop(last)
        former = table[first...last]
        news = former.map(&:start) != fresh.map(&:start) || former.first.leader != leader
        @bytes += ROUTE_BYTES + start.bytesize + stop.bytesize if news
        news
      end

      private

      def index_behind(table, key) = table.bsearch_index { |route| route.start > key } || table.size

      def forget
        @tables = {}
        @bytes = 0
      end
    end
  end
end
