# frozen_string_literal: true

# This file defines the calls on the streams of a collection of the type log.

module Rasputin
  # The streams of one collection. It is made by {Client#log}, and is thread-safe. A stream needs no
  # creation. Each method takes +timeout+, the seconds for a call with all its attempts.
  class LogCollection
    # A commit has room for two keys for each of this many records, and for the position.
    DELIVERY_RECORDS = 500
    private_constant :DELIVERY_RECORDS

    # @return [String] the name of the collection
    attr_reader :name

    # @api private
    def initialize(transport, name)
      @transport = transport
      @name = Internal::Arguments.text(name, "collection").freeze
    end

    # Adds records to the end of one partition, all or none.
    # @example
    #   events.append("users", [{ key: "ada", value: "signed up", headers: { "via" => "web" } }])
    # @param records [String, Hash, LogRecord, Array] one record or up to 1,024; a String is a
    #   value, and a Hash has +:value+, and perhaps +:key+ and +:headers+ as a Hash or as pairs
    # @param partition [Integer, nil] without it the keys of the records choose, and must agree;
    #   appends without keys go to partition 0
    # @param spread [Boolean] lets those take the partitions in turn, unless they expect an offset
    # @param expected_offset [Integer, nil] appends only if the first record gets this offset
    # @param time [Time, nil] gives copied records their original time
    # @param quorum [Boolean] rules out a leader-only acknowledgement
    # @param idempotency_key [String, nil] see {Client#set}; not with +expected_offset+ or +time+
    # @return [AppendResult]
    def append(stream, records, partition: nil, expected_offset: nil, time: nil, quorum: false,
               spread: false, idempotency_key: nil, timeout: nil)
      fields = { records: Internal::LogMessages.records(records),
                 idempotency_key: Internal::Arguments.idempotency_key(idempotency_key),
                 expected_offset: Internal::Arguments.number(expected_offset, "expected_offset"),
                 time_ms: Internal::Arguments.time(time, "time"),
                 durability: Internal::Arguments.durability(quorum), **place(stream) }
      spread = Internal::Arguments.flag(spread, "spread")
      partition = @transport.partitioner.choose(name, fields, timeout, spread:) if partition.nil?
      fields[:partition] = Internal::Arguments.partition(partition)
      Internal::LogMessages.appended(write(:append, fields, timeout), partition)
    end

    # Makes a producer. With a block, it closes the producer afterwards, which waits for all
    # records. If the block raises, it cancels the producer instead. After +exit+ or SIGTERM, it
    # first waits up to five seconds.
    # @param quorum [Boolean] rules out leader-only acknowledgements
    # @param timeout [Numeric, nil] each batch is tried through outages for this many seconds; the
    #   default is 300, unless the client names a timeout
    # @yieldparam producer [Producer]
    # @return [Object] the value of the block, or else the {Producer}, which you must close
    def producer(stream, quorum: false, timeout: nil, &block)
      fields = { durability: Internal::Arguments.durability(quorum), **place(stream) }
      producer = Producer.new(@transport, fields, @transport.delivery_timeout(timeout))
      block ? producer.use(&block) : producer
    end

    # Makes a member of a group, which joins when it is asked for its first delivery. With a block,
    # it yields each delivery, and closes the member when the block is left.
    # @param group [String] its members share the partitions evenly
    # @param ttl [Numeric] others take the partitions of a dead member after this many seconds
    # @param skip_trimmed [Boolean] passes over trimmed records instead of failing
    # @param limit [Integer, nil] the most records in one delivery; the default is 500
    # @param processing_timeout [Numeric, nil] if a delivery is in hand for more seconds, the member
    #   warns and gives up its partitions; a commit of that position then fails, and asking for the
    #   next delivery joins again
    # @yieldparam delivery [Delivery]
    # @return [GroupMember, nil] the member, which you must close, unless a block is given
    def member(stream, group:, ttl: 10, skip_trimmed: false, limit: nil, processing_timeout: nil,
               timeout: nil, &block)
      limit = Internal::Arguments.number(limit, "limit", 1, Internal::Arguments::UINT32_MAX)
      fields = { group: Internal::Arguments.text(group, "group"), limit: limit || DELIVERY_RECORDS,
                 skip_trimmed: Internal::Arguments.flag(skip_trimmed, "skip_trimmed"),
                 **place(stream) }
      member = GroupMember.new(@transport, fields, ttl, @transport.timeout(timeout),
                               processing_timeout)
      block ? member.each(&block) : member
    ensure
      member&.close if block
    end

    # Reads the records of a stream, those of each partition in their order, and goes on at another
    # node after a failure. It begins at the oldest, unless +after+ or a +from_+ argument is given.
    # @param partition [Integer, nil] reads only this partition
    # @param after [String, Array<String>, nil] goes on behind the saved {LogRecord#position}, or at
    #   most one for each partition; a partition without one begins at its oldest record
    # @param from_offset [Integer, nil] begins at this offset; it needs +partition+ if the stream
    #   has several
    # @param from_time [Time, nil] begins at the first record that is not older
    # @param from_end [Boolean] begins behind the newest record before this call returns
    # @param from_group [String, nil] begins at the position of this group
    # @param follow [Boolean] waits for new records instead of ending
    # @param limit [Integer, nil] ends after this many offsets of all partitions together
    # @param skip_trimmed [Boolean] passes over trimmed records instead of failing
    # @param at [Integer, nil] see {Client#get}, also for +max_staleness+ and +at_least_version+
    # @yieldparam record [LogRecord]
    # @return [Cursor<LogRecord>, nil] a cursor, unless a block is given
    # @raise [OffsetOutOfRangeError] if the next offset is trimmed or lies beyond the end
    # @raise [HistoryGoneError] if a position belongs to another cluster, stream or history
    def read(stream, partition: nil, after: nil, from_offset: nil, from_time: nil, from_end: false,
             from_group: nil, follow: false, limit: nil, skip_trimmed: false, at: nil,
             max_staleness: nil, at_least_version: nil, timeout: nil, &block)
      start = Internal::LogMessages.start(after, from_offset, from_time, from_end, from_group)
      fields = { follow: Internal::Arguments.flag(follow, "follow"),
                 limit: Internal::Arguments.number(limit, "limit"),
                 skip_trimmed: Internal::Arguments.flag(skip_trimmed, "skip_trimmed"),
                 partition: Internal::Arguments.partition(partition),
                 all_partitions: partition.nil?, **place(stream),
                 **Internal::Operations.reading(at, max_staleness, false, at_least_version) }
      timeout = @transport.timeout(timeout)
      Internal::Pass.cursor(@transport, block, from_now: from_end) do |scope|
        Internal::LogReading.new(@transport, scope, fields, start, timeout)
      end
    end

    # Removes the records below an offset.
    # @param partition [Integer, nil] it is needed if the stream has several
    # @param beyond_end [Boolean] lets +before+ lie beyond the end, where the next record then goes
    # @return [Integer] the offset at which the partition now begins
    def trim(stream, before:, partition: nil, beyond_end: false, timeout: nil)
      Internal::Arguments.required(before, "before")
      fields = { before: Internal::Arguments.number(before, "before"),
                 beyond_end: Internal::Arguments.flag(beyond_end, "beyond_end"),
                 **part(stream, partition, timeout) }
      @transport.call(Internal::Api::LOG[:trim], fields, timeout, write: true).oldest_offset
    end

    # Describes the partitions of a stream and its groups of readers.
    # @param group [String, nil] shows only this group
    # @param at [Integer, nil] shows the state at the version of a snapshot
    # @return [StreamInfo]
    def describe(stream, group: nil, at: nil, timeout: nil)
      fields = { group: Internal::Arguments.optional_text(group, "group"),
                 at: Internal::Arguments.version(at, "at"), **place(stream) }
      pages = []
      until pages.last&.next_page_token&.empty?
        fields[:page_token] = pages.last&.next_page_token
        pages << @transport.call(Internal::Api::LOG[:describe], fields, timeout)
      end
      Internal::LogMessages.description(pages)
    end

    # Lists the binary names of the streams that are in use, in ascending order.
    # @yieldparam stream [String]
    # @return [Cursor<String>, nil] a cursor, unless a block is given
    def list(prefix: "", timeout: nil, &block)
      fields = { collection: name, prefix: Internal::Arguments.bytes(prefix, "prefix") }
      timeout = @transport.timeout(timeout)
      Internal::Pages.cursor(@transport, block) do |after, scope|
        page = @transport.call(Internal::Api::LOG[:list], { after:, **fields }, timeout, scope:)
        streams = page.streams.to_a.each(&:freeze)
        [streams, (streams.last if page.more)]
      end
    end

    # Notes the offset at which a group reads on. The offset 0 means the oldest record.
    # @param partition [Integer, nil] see {#trim}
    # @param claim [Integer, nil] the number of the partition's claim; without it, it must be free
    # @param expected_offset [Integer, nil] the position that the group must have, or 0 for none
    # @return [PositionResult]
    def set_position(stream, next_offset, group:, partition: nil, claim: nil, expected_offset: nil,
                     timeout: nil)
      fields = Internal::Operations.position(stream, next_offset, collection: name, group:,
                                                                  partition:, claim:,
                                                                  expected_offset:)
      fields[:partition] ||= @transport.partitioner.only(name, timeout)
      done = write(:set_position, fields, timeout)
      PositionResult.new(success: done.success, next_offset: done.next_offset,
                         claim: done.claim.nonzero?, version: done.version.nonzero?)
    end

    # Makes a lease a member of a group, until the lease ends.
    # @param lease [ClientLease, Integer] a lease or its id
    # @return [nil]
    def join(stream, group:, lease:, timeout: nil)
      write(:join, { **place(stream), **membership(group, lease) }, timeout)
      nil
    end

    # Takes a free partition for a member of a group, until {#release} or the end of its lease.
    # @param partition [Integer, nil] see {#trim}
    # @return [ClaimResult]
    def claim(stream, group:, lease:, partition: nil, timeout: nil)
      fields = { **membership(group, lease), **part(stream, partition, timeout) }
      done = write(:claim, fields, timeout)
      ClaimResult.new(success: done.success, claim: done.claim, next_offset: done.next_offset,
                      lease: done.lease_id)
    end

    # Gives the claim of this number up. A claim that has ended is not an error.
    # @param partition [Integer, nil] see {#trim}
    # @return [nil]
    def release(stream, group:, claim:, partition: nil, timeout: nil)
      claim = Internal::Arguments.version(Internal::Arguments.required(claim, "claim"), "claim")
      group = Internal::Arguments.text(group, "group")
      write(:release, { group:, claim:, **part(stream, partition, timeout) }, timeout)
      nil
    end

    # @return [String] the names of the class and of the collection
    def inspect = "#<#{self.class.name} #{name}>"

    private

    def place(stream) = { collection: name, stream: Internal::Arguments.bytes(stream, "stream") }

    def part(stream, partition, timeout)
      named = Internal::Arguments.partition(partition)
      { **place(stream), partition: named || @transport.partitioner.only(name, timeout) }
    end

    def membership(group, lease)
      { group: Internal::Arguments.text(group, "group"),
        lease_id: Internal::Arguments.lease(Internal::Arguments.required(lease, "lease")) }
    end

    def write(method, fields, timeout)
      @transport.write(Internal::Api::LOG[method], fields, timeout)
    end
  end
end
