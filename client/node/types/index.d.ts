// The public interface of rasputin-client. The code in src/ is checked against these declarations.

/// <reference lib="es2020" />
/// <reference lib="esnext.disposable" />
/// <reference types="node" />

export * from './basics';
export * from './caches';
export * from './changes';
export * from './client';
export * from './collections';
export * from './errors';
export * from './keys';
export * from './leases';
export * from './locks';
export * from './logs';
export * from './objects';
export * from './timeseries';
export * from './transactions';
