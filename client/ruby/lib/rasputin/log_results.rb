# frozen_string_literal: true

# This file defines the results of calls on logs.

module Rasputin
  # A record that was read.
  # @!attribute [r] partition
  #   @return [Integer] its partition
  # @!attribute [r] offset
  #   @return [Integer] its place in the partition
  # @!attribute [r] key
  #   @return [String, nil] its binary key, if it has one
  # @!attribute [r] value
  #   @return [String] its binary value
  # @!attribute [r] headers
  #   @return [Array<Array(String, String)>] its binary headers as pairs, in their order
  # @!attribute [r] time
  #   @return [Time] the time of its append
  # @!attribute [r] version
  #   @return [Integer] the version of its append
  class LogRecord < Value
    include TextValue
    fields :partition, :offset, :key, :value, :headers, :time, :version

    # @api private
    def self.of(history, **fields) = allocate.fill(history, fields)

    # @api private
    def fill(history, fields)
      @history = history
      initialize(**fields)
    end

    # Names the place behind the record, with its cluster and history. Save it, and resume a read
    # with it as +after+.
    # @return [String, nil] nil for the records of a {Delivery}, whose group has the position
    def position = @history && "#{partition}-#{offset + 1}-#{@history}"
  end

  # The result of an append.
  # @!method success?
  #   @return [Boolean] whether the records were appended, which +expected_offset+ can prevent
  # @!attribute [r] partition
  #   @return [Integer] the partition
  # @!attribute [r] first_offset
  #   @return [Integer, nil] the offset of the first record; without success, the partition's next
  #     offset; nil if the answer is early
  # @!attribute [r] version
  #   @return [Integer, nil] the version of the append
  # @!method early?
  #   @return [Boolean] whether only the leader has the records so far
  class AppendResult < Value
    fields :success?, :partition, :first_offset, :version, :early?
  end

  # The result of setting the position of a group.
  # @!method success?
  #   @return [Boolean] whether the conditions held, and the position was set
  # @!attribute [r] next_offset
  #   @return [Integer] the position now, or 0 if there is none
  # @!attribute [r] claim
  #   @return [Integer, nil] the number of the partition's claim, or nil if it is free
  # @!attribute [r] version
  #   @return [Integer, nil] the version of the change
  class PositionResult < Value
    fields :success?, :next_offset, :claim, :version
  end

  # The result of claiming a partition.
  # @!method success?
  #   @return [Boolean] whether the given lease has the partition
  # @!attribute [r] claim
  #   @return [Integer] the number of the claim
  # @!attribute [r] next_offset
  #   @return [Integer] the position of the group, or 0 if there is none
  # @!attribute [r] lease
  #   @return [Integer] the id of the lease that has the partition
  class ClaimResult < Value
    fields :success?, :claim, :next_offset, :lease
  end

  # The position behind a delivery, with the conditions for setting it. Pass it to
  # {Transaction#set_position} or {Commit#set_position}, whose writes then happen exactly once.
  class LogPosition < Value
    fields :collection, :stream, :group, :partition, :claim, :expected_offset, :next_offset
  end

  # Some records of one partition, for a member of a group.
  # @!attribute [r] partition
  #   @return [Integer] the partition
  # @!attribute [r] records
  #   @return [Array<LogRecord>] the records, in their order
  # @!attribute [r] position
  #   @return [LogPosition] the position behind them
  # @!attribute [r] failures
  #   @return [Integer] this many members have ended with the first record in hand
  class Delivery < Value
    fields :partition, :records, :position, :failures

    # The failures may be left out.
    def self.new(failures: 0, **) = super
  end

  # The records that a commit has appended to this +partition+ begin at +first_offset+.
  class LogAppended < Value
    fields :collection, :stream, :partition, :first_offset
  end

  # The description of a stream.
  # @!attribute [r] partition_count
  #   @return [Integer] how many partitions it has
  # @!attribute [r] partitions
  #   @return [Array<Partition>] those that ever had records
  # @!attribute [r] positions
  #   @return [Array<Position>] how far the groups have read
  # @!attribute [r] claims
  #   @return [Array<Claim>] which member reads which partition
  # @!attribute [r] members
  #   @return [Array<Member>] the members of the groups
  class StreamInfo < Value
    fields :partition_count, :partitions, :positions, :claims, :members

    # A partition holds the records from +oldest_offset+ to before +end_offset+.
    class Partition < Value
      fields :partition, :oldest_offset, :end_offset, :size_bytes
    end

    # The +group+ reads on in the +partition+ at +next_offset+.
    class Position < Value
      fields :partition, :group, :next_offset
    end

    # The member with the id +lease+ reads the +partition+ for its +group+, with the number +claim+.
    class Claim < Value
      fields :partition, :group, :claim, :lease
    end

    # The lease with the id +lease+ is a member of the +group+.
    class Member < Value
      fields :group, :lease
    end
  end
end
