# frozen_string_literal: true

# This file defines the calls on the objects of a collection of the type object.

module Rasputin
  # The objects of one collection. It is made by {Client#objects}, and is thread-safe. Each method
  # takes +timeout+, the seconds for each step of a transfer.
  class ObjectCollection
    # @return [String] the name of the collection
    attr_reader :name

    # @api private
    def initialize(transport, name)
      @transport = transport
      @name = Internal::Arguments.text(name, "collection").freeze
    end

    # Writes an object, which appears as a whole or not at all. An error of the source comes out
    # unchanged, and leaves no object. Unless the put succeeds, an IO goes back to its position. One
    # that cannot seek is refused from then on.
    # @example
    #   File.open("report.pdf", "rb") { |file| files.put("report", file) }
    # @param source [String, #read] the bytes, or an IO that is read to its end and left open;
    #   a File that changes meanwhile is refused, but one that only grows gives its initial length
    # @param allow_empty [Boolean] accepts an IO that gives no byte; an empty String, file or
    #   StringIO does not need it
    # @param metadata [Hash{String, Symbol => String}] any further texts
    # @param expected_version [Integer, nil] writes only if the object has this version
    # @param expected_absent [Boolean] writes only if there is no such object
    # @param expires_in [Numeric, nil] the seconds after which the object expires
    # @return [PutResult]
    # @raise [FailedPreconditionError] if the IO gives no byte, as when it was not rewound
    def put(name, source, content_type: nil, metadata: {}, expected_version: nil,
            expected_absent: false, expires_in: nil, allow_empty: false, timeout: nil)
      Internal::Arguments.flag(allow_empty, "allow_empty")
      options = Internal::ObjectMessages.options(content_type, metadata, expires_in,
                                                 expected_version:, expected_absent:)
      upload = Internal::Upload.new(@transport, place(name), options, @transport.timeout(timeout))
      Internal::Bookmark.around(source) do |bookmark|
        response = upload.run(Internal::ObjectSource.new(source, bookmark, allow_empty:))
        bookmark.drop if response.success
        Internal::ObjectMessages.put(response)
      end
    end

    # Reads an object, or a part of it, into memory. It takes what {#download} takes.
    # @return [StoredObject, nil] nil if there is no such object
    def get(name, offset: 0, length: nil, at: nil, read_index: false, timeout: nil)
      data = "".b
      info = download(name, offset:, length:, at:, read_index:, timeout:) { |part| data << part }
      info && StoredObject.new(info:, data:)
    end

    # Reads an object of any size in parts, each of which is checked before it is handed on. All
    # bytes are of one version. After an error, the sink has its former position and length. One
    # that has taken bytes and cannot seek is refused from then on.
    # @example
    #   File.open("report.pdf", "wb") { |file| files.download("report", file) }
    # @param sink [#write, nil] an IO in binary mode, unless a block is given
    # @param offset [Integer] the first byte to read
    # @param length [Integer, nil] the most bytes to read
    # @param at [Integer, nil] see {Client#get}, also for +read_index+
    # @yieldparam part [String] the next bytes
    # @return [ObjectInfo, nil] nil if there is no such object
    # @raise [DataLossError] if bytes fail their checksum
    # @raise [ObjectGoneError] if the version was removed meanwhile
    def download(name, sink = nil, offset: 0, length: nil, at: nil, read_index: false, timeout: nil,
                 &block)
      Internal::Arguments.one_of({ sink:, "a block": block })
      unless block || Internal::ObjectSource.io?(sink, :write)
        Internal::Arguments.wrong_type("sink", "an open IO", sink)
      end
      offset = Internal::Arguments.number(offset, "offset") || 0
      length = Internal::Arguments.number(length, "length")
      return stat(name, at:, read_index:, timeout:) if length&.zero?

      fields = { **place(name), **reading(at, read_index) }
      timeout = @transport.timeout(timeout)
      steps = Internal::Download.new(@transport, fields, offset, length, timeout)
      return steps.run(&block) if block

      Internal::Bookmark.around(sink) do |bookmark|
        steps.run { |part| bookmark.write(part) }.tap { bookmark.drop }
      end
    end

    # Describes an object without reading its bytes.
    # @return [ObjectInfo, nil] nil if there is no such object
    def stat(name, at: nil, read_index: false, timeout: nil)
      fields = { **place(name), **reading(at, read_index) }
      info = @transport.call(Internal::Api::OBJECT[:stat], fields, timeout).info
      info && Internal::ObjectMessages.info(info)
    end

    # Removes an object. A missing object is not an error.
    # @param expected_version [Integer, nil] removes it only if it has this version
    # @return [ObjectDeleteResult]
    def delete(name, expected_version: nil, timeout: nil)
      expected_version = Internal::Arguments.version(expected_version, "expected_version")
      done = @transport.write(Internal::Api::OBJECT[:delete], { expected_version:, **place(name) },
                              timeout)
      ObjectDeleteResult.new(success: done.success, version: done.version.nonzero?,
                             previous_version: done.previous_version.nonzero?)
    end

    # Describes objects in the order of their names.
    # @param start [String] leaves out the names below this one
    # @yieldparam info [ObjectInfo]
    # @return [Cursor<ObjectInfo>, nil] a cursor, unless a block is given
    def list(prefix: "", start: "", at: nil, read_index: false, timeout: nil, &block)
      list_by_folder(prefix:, delimiter: "", start:, at:, read_index:, timeout:, &block)
    end

    # Works like {#list}, but shows one level, with objects and folders in one order.
    # @param delimiter [String] names that agree up to its first place behind the prefix give one
    #   folder
    # @yieldparam entry [ObjectInfo, ObjectFolder]
    # @return [Cursor<ObjectInfo, ObjectFolder>, nil] a cursor, unless a block is given
    def list_by_folder(prefix: "", delimiter: "/", start: "", at: nil, read_index: false,
                       timeout: nil, &block)
      first = Internal::Arguments.bytes(start, "start")
      fields = { collection: name, prefix: Internal::Arguments.bytes(prefix, "prefix"),
                 delimiter: Internal::Arguments.bytes(delimiter, "delimiter"),
                 **reading(at, read_index) }
      timeout = @transport.timeout(timeout)
      Internal::Pages.cursor(@transport, block) do |token, scope|
        page = @transport.call(Internal::Api::OBJECT[:list], { start: token || first, **fields },
                               timeout, scope:)
        [Internal::ObjectMessages.entries(page), page.next_start]
      end
    end

    # @return [String] the names of the class and of the collection
    def inspect = "#<#{self.class.name} #{name}>"

    private

    def place(object) = { collection: name, name: Internal::Arguments.bytes(object, "name") }

    def reading(at, read_index) = Internal::Operations.reading(at, nil, read_index, nil)
  end
end
