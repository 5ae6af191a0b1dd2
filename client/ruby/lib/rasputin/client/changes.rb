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
      #   client.subscribe(prefix: "user/", after: saved_position) do |batch|
      #     batch.changes.each { |change| puts change.key }
      #   end
      # @param prefix [String, nil] see {#scan}, also for +start+ and +stop+
      # @param after [String, nil] goes on behind the saved {ChangeBatch#position}; without this,
      #   +after_version+ and +name+, all changes from now on count, and the subscription has then
      #   begun when this call returns
      # @param after_version [Integer, nil] begins above a version, such as that of a snapshot
      # @param name [String, nil] goes on behind the stored position of a subscriber that
      #   {#create_subscriber} has made with the same interval, and takes the name over from any
      #   earlier subscription. Call {ChangeBatch#acknowledge} for each batch that you have
      #   processed, because all other changes come again.
      # @param by_key [Boolean] orders only the changes of each key, and may then repeat some
      # @param keys_only [Boolean] leaves the values out
      # @param previous [Boolean] gives each change what its key held before
      # @yieldparam batch [ChangeBatch]
      # @return [Cursor<ChangeBatch>, nil] an endless cursor, unless a block is given
      # @raise [HistoryGoneError] if the history does not reach back so far, or the position belongs
      #   to another cluster, collection or history
      # @raise [FailedPreconditionError] if another subscription has taken the name over
      def subscribe(prefix: nil, start: nil, stop: nil, collection: nil, after: nil,
                    after_version: nil, name: nil, by_key: false, keys_only: false, previous: false,
                    timeout: nil, &block)
        from_now = Internal::Arguments.one_of({ after:, after_version:, name: }, optional: true)
                                      .empty?
        fields = { position: position_of(after, "of a snapshot as after_version"),
                   **Internal::Interval.fields(collection:, prefix:, start:, stop:),
                   after: Internal::Arguments.version(after_version, "after_version"),
                   name: (Internal::Arguments.subscriber(name) unless name.nil?),
                   by_key: Internal::Arguments.flag(by_key, "by_key"),
                   keys_only: Internal::Arguments.flag(keys_only, "keys_only"),
                   previous: Internal::Arguments.flag(previous, "previous") }
        timeout = @transport.timeout(timeout)
        Internal::Pass.cursor(@transport, block, from_now:) do |scope|
          Internal::Subscription.new(@transport, scope, fields, timeout)
        end
      end

      # Makes a subscriber whose position the cluster stores. The collection must have a retention
      # of its history. To begin with a copy of the keys, scan them at {Subscriber#complete_to}.
      # @param name [String] 1 to 64 letters, digits, dots, hyphens and underscores
      # @param prefix [String, nil] see {#scan}, also for +start+ and +stop+
      # @param after [String, nil] it begins behind this {ChangeBatch#position}, or else now
      # @return [Subscriber]
      # @raise [AlreadyExistsError] if the name is in use
      def create_subscriber(name, prefix: nil, start: nil, stop: nil, collection: nil, after: nil,
                            timeout: nil)
        fields = { name: Internal::Arguments.subscriber(name),
                   **Internal::Interval.fields(collection:, prefix:, start:, stop:),
                   position: position_of(after, "to subscribe as after_version, which gives one") }
        response = @transport.write(Internal::Api::CHANGE[:create_subscriber], fields, timeout)
        Internal::KeyMessages.subscriber(response.subscriber)
      end

      # Lists the caller's subscribers of a collection, or with the right +inspect+ all of them.
      # @return [Array<Subscriber>] they are ordered by user and name
      def list_subscribers(collection: nil, timeout: nil)
        fields = { collection: Internal::Arguments.collection(collection) }
        @transport.call(Internal::Api::CHANGE[:list_subscribers], fields, timeout)
                  .subscribers.map { Internal::KeyMessages.subscriber(_1) }
      end

      # Removes a subscriber with its position.
      # @return [Boolean] whether it existed
      def remove_subscriber(name, collection: nil, timeout: nil)
        fields = { collection: Internal::Arguments.collection(collection),
                   name: Internal::Arguments.subscriber(name) }
        @transport.write(Internal::Api::CHANGE[:remove_subscriber], fields, timeout).found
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

      def position_of(after, instead)
        Internal::Arguments.position(after, instead) unless after.nil?
      end

      def watched_keys(key, bounds)
        Internal::Arguments.one_of({ key:, "an interval": bounds.first })
        return Internal::Operations.key(key) unless key.nil?

        start, stop = Internal::Interval.of(**bounds)
        { key: start, end: stop, to_end: stop.empty? }
      end
    end
  end
end
