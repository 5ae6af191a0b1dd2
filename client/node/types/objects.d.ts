// The types for collections of the type `object`, which hold named bytes of any size.

import type { Readable } from 'node:stream';
import type { Bytes, CallOptions, Cursor, Texts } from './basics';
import type { Expiry, ReadOptions } from './keys';

/** Describes an object. */
export interface ObjectInfo {
  name: Buffer;
  version: bigint;
  /** This is the size of the whole object in bytes. */
  size: number;
  /** This is the CRC-32C of the whole object. */
  crc32c: number;
  contentType: string;
  metadata: Record<string, string>;
  /** The object is absent from this version on, if it expires. */
  expires: bigint | undefined;
}

/** The options of a put. */
export interface PutOptions extends CallOptions, Expiry {
  contentType?: string | undefined;
  metadata?: Texts | undefined;
  /** The object is written only if it has this version. */
  expectedVersion?: bigint | undefined;
  /** The object is written only if it does not exist. */
  expectedAbsent?: boolean | undefined;
  /**
   * A stream or iterable may give no byte. Without this, that is a `FailedPreconditionError`,
   * unless the stream reads an empty file.
   */
  allowEmpty?: boolean | undefined;
}

/** Says whether an object was written. If its condition failed, `version` is the present one. */
export type PutResult =
  | { success: true; version: bigint; size: number; crc32c: number }
  | { success: false; version: bigint | undefined; size?: undefined; crc32c?: undefined };

/** The options of calls that read objects or their descriptions. */
export interface ObjectReadOptions extends CallOptions, Pick<ReadOptions, 'at' | 'readIndex'> {}

/** The options of a download. */
export interface DownloadOptions extends ObjectReadOptions {
  /** This is the first byte to read. */
  offset?: number | undefined;
  /** At most this many bytes are read. The length must be above 0. */
  length?: number | undefined;
}

/** The options of a listing. */
export interface ObjectListOptions extends ObjectReadOptions {
  prefix?: Bytes | undefined;
  /** The names below this one are left out. */
  start?: Bytes | undefined;
}

/** An object or a folder. The name of a folder includes the prefix, and ends in the delimiter. */
export type FolderEntry = (ObjectInfo & { isFolder: false }) | { name: Buffer; isFolder: true };

/** Says whether an object was removed. */
export interface ObjectDeleteResult {
  /** It is false if there was no object, or one of another version than expected. */
  success: boolean;
  /** This is the version of the object that was found. */
  previousVersion: bigint | undefined;
  /** This is the version of the removal. */
  version: bigint | undefined;
}

/** The objects of one collection. The timeout applies to each step of a transfer. */
export interface Objects {
  /**
   * Writes an object from bytes, a stream or another iterable of chunks. It appears as a whole or
   * not at all. If the source fails, the call rejects with its error. If the call ends early, it
   * destroys the source. A stream or iterator of a call that has not succeeded is refused from then
   * on. The stream of a file that grows gives its initial length, and any other change meanwhile is
   * refused.
   */
  put(
    name: Bytes,
    data: Bytes | AsyncIterable<Bytes> | Iterable<Bytes>,
    options?: PutOptions,
  ): Promise<PutResult>;
  /** Reads an object into memory, and resolves to `null` if it does not exist. */
  get(name: Bytes, options?: DownloadOptions): Promise<(ObjectInfo & { data: Buffer }) | null>;
  /** Opens an object as a stream, or resolves to `null`. Read `body` to its end, or destroy it. */
  getStream(
    name: Bytes,
    options?: DownloadOptions,
  ): Promise<(ObjectInfo & { body: Readable }) | null>;
  /** Describes an object, and resolves to `null` if it does not exist. */
  stat(name: Bytes, options?: ObjectReadOptions): Promise<ObjectInfo | null>;
  /** Removes an object. With `expectedVersion` it does so only if the object has that version. */
  delete(
    name: Bytes,
    options?: CallOptions & { expectedVersion?: bigint | undefined },
  ): Promise<ObjectDeleteResult>;
  /** Describes the objects in the order of their names. */
  list(options?: ObjectListOptions): Cursor<ObjectInfo>;
  /**
   * Lists one level, with objects and folders in one order. Names that agree up to the first
   * `delimiter` behind the prefix give one folder. The default is a slash.
   */
  listByFolder(
    options?: ObjectListOptions & { delimiter?: Bytes | undefined },
  ): Cursor<FolderEntry>;
}
