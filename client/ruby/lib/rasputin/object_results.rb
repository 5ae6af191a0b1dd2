# frozen_string_literal: true

# This file defines the results of calls on objects.

module Rasputin
  # The description of an object.
  # @!attribute [r] name
  #   @return [String] its binary name
  # @!attribute [r] version
  #   @return [Integer] the version of its write
  # @!attribute [r] size
  #   @return [Integer] the number of its bytes
  # @!attribute [r] crc32c
  #   @return [Integer] the checksum of its bytes
  # @!attribute [r] content_type
  #   @return [String, nil] the kind of content, as the writer has named it
  # @!attribute [r] metadata
  #   @return [Hash{String => String}] further texts of the writer
  # @!attribute [r] expires
  #   @return [Integer, nil] the version from which on the object is absent
  class ObjectInfo < Value
    fields :name, :version, :size, :crc32c, :content_type, :metadata, :expires
  end

  # All objects whose names begin alike, as one entry of a listing by folder.
  # @!attribute [r] name
  #   @return [String] that binary beginning, which ends in the delimiter
  class ObjectFolder < Value
    fields :name
  end

  # An object that was read into memory.
  # @!attribute [r] info
  #   @return [ObjectInfo] the description of the whole object
  # @!attribute [r] data
  #   @return [String] the binary bytes that were asked for
  class StoredObject < Value
    fields :info, :data

    # @return [String] the bytes with the encoding UTF-8, which is not checked
    def text = data.dup.force_encoding(Encoding::UTF_8)
  end

  # The result of putting an object.
  # @!method success?
  #   @return [Boolean] whether the condition held, and the object was written
  # @!attribute [r] version
  #   @return [Integer, nil] the version of the new object, or else of the present one
  # @!attribute [r] size
  #   @return [Integer, nil] the number of bytes that were written
  # @!attribute [r] crc32c
  #   @return [Integer, nil] their checksum
  class PutResult < Value
    fields :success?, :version, :size, :crc32c
  end

  # The result of deleting an object.
  # @!method success?
  #   @return [Boolean] whether an object was removed
  # @!attribute [r] version
  #   @return [Integer, nil] the version of the removal
  # @!attribute [r] previous_version
  #   @return [Integer, nil] the version of the object that was found
  class ObjectDeleteResult < Value
    fields :success?, :version, :previous_version
  end
end
