// The types of collections.

package rasputin.client;

/** Says what a collection holds. */
public enum CollectionType {
  /** It holds keys with values. */
  KV,
  /** It holds streams of records. */
  LOG,
  /** It holds objects of any size. */
  OBJECT,
  /** It holds metrics. */
  TIMESERIES,
  /** It is a keyspace, which clients of etcd read and write at a port of its own. */
  ETCD
}
