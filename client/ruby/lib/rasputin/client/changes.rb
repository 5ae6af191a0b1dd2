# frozen_string_literal: true

# This file defines the calls of a client that wait for changes.

module Rasputin
  class Client
    # Subscriptions and watches. They go on at another node after a failure, and raise when no node
    # has served them for the +timeout+.
    module Changes
      # Delivers every change of an interval once, ordered by version and key. The first batch is
      # empty and says where the subscription begins, and later ones may be empty too.
      # @example
      #   client.subscribe(prefix: "user/", after: version) do |batch|
      #     batch.changes.each { |change| puts change.key }
      #   end
      # @param prefix [String, nil] see {#scan}, also for +start+ and +stop+
      # @param after [Integer, nil] delivers the changes above this version; the default is all
      #   from now on, and the subscription has then begun when this call returns
      # @param by_key [Boolean] orders only the changes of each key, and may then repeat some
      # @param keys_only [Boolean] leaves the values out
      # @yieldparam batch [ChangeBatch]
      # @return [Cursor<ChangeBatch>, nil] an endless cursor, unless a block is given
      # @raise [HistoryGoneError] if the history does not reach back so far
      def subscribe(prefix: nil, start: nil, stop: nil, collection: nil, after: nil, by_key: false,
                    keys_only: false, timeout: nil, &block)
        start, stop = Internal::Interval.of(prefix:, start:, stop:)
        fields = { collection: Internal::Arguments.collection(collection), start:, end: stop,
                   after: Internal::Arguments.version(after, "after"),
                   by_key: Internal::Arguments.flag(by_key, "by_key"),
                   keys_only: Internal::Arguments.flag(keys_only, "keys_only") }
        timeout = @transport.timeout(timeout)
        Internal::Pass.cursor(@transport, block, from_now: after.nil?) do |scope|
          Internal::Subscription.new(@transport, scope, fields, timeout)
        end
      end

      # Gives the present state of a key, and then each newer one that it finds. It may pass over
      # states that last only a moment, but never misses the latest.
      # @yieldparam entry [Entry, nil] nil while the key is absent
      # @return [Cursor<Entry, nil>, nil] an endless cursor, unless a block is given
      def watch(key, collection: nil, timeout: nil, &block)
        fields = { collection: Internal::Arguments.collection(collection),
                   key: Internal::Arguments.key(key) }
        timeout = @transport.timeout(timeout)
        Internal::Pass.cursor(@transport, block) do |scope|
          Internal::KeyWatch.new(@transport, scope, fields, timeout)
        end
      end

      # Waits until a key or an interval may have changed. It misses no change, but may report one
      # where there was none.
      # @param key [String, nil] the key; without it, an interval is named as for {#scan}
      # @param after [Integer, nil] waits for a change above this version, or else from now on
      # @param wait [Numeric, nil] the most seconds to wait; the default is for ever
      # @return [WaitResult]
      def wait_for_change(key = nil, prefix: nil, start: nil, stop: nil, collection: nil,
                          after: nil, wait: nil, timeout: nil)
        fields = { collection: Internal::Arguments.collection(collection),
                   **watched_keys(key, { prefix:, start:, stop: }.compact) }
        Internal::ChangeWait.new(@transport, @transport.scope, fields, @transport.timeout(timeout))
                            .run(Internal::Arguments.version(after, "after"),
                                 Internal::Arguments.seconds(wait, "wait"))
      end

      private

      def watched_keys(key, bounds)
        Internal::Arguments.one_of({ key:, "an interval": bounds.first })
        return Internal::Operations.key(key) unless key.nil?

        start, stop = Internal::Interval.of(**bounds)
        { key: start, end: stop, to_end: stop.empty? }
      end
    end
  end
end
