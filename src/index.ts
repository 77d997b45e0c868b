/// <reference lib="esnext.iterator" preserve="true" />
/**
 * Start with {@link connect}, which attaches to a mesh and returns a {@link Mesh}. That creates each {@link RDD} and
 * {@link Table}. {@link createLocal} runs jobs in this process instead, and {@link createPeer} embeds a peer.
 * @packageDocumentation
 */

import { acceptMainRealm } from './base/process/realm.ts'

// Jest loads Shoal into a `node:vm` context, where `instanceof` would not recognize Node's own errors and promises.
acceptMainRealm()

export { ShoalError, type ErrorCode, type ErrorDetails } from './base/index.ts'
export type { TemporalOf, TemporalTime, TemporalValue } from './base/values/temporal.ts'
export { connect, createPeer, currentRun, Mesh, viewJob } from './node/index.ts'
export type {
  CachedDataset,
  ConnectOptions,
  JobEvent,
  JobEventsOptions,
  JobHistory,
  JobView,
  MeshEvent,
  MeshHistory,
  MeshOptions,
  Peer,
  PeerOptions,
  Placement,
  Run,
  RunOutput,
  RunOutputOptions,
  Schedule,
  StreamStatus,
} from './node/index.ts'
export { everywhere, portableHash, pure, RDD, StorageLevel } from './rdd/index.ts'
export { createLocal } from './node/local/create-local.ts'
export type { ShoalContext } from './node/shoal-context.ts'
export { DataFrame, Table, udf } from './sql/index.ts'
export { array, concat, concatWs, Expr, greatest, least, lit, sequence } from './sql/index.ts'
export { count, cumeDist, denseRank, ntile, percentRank, rank, rowNumber } from './sql/index.ts'
export { sql, struct, when } from './sql/index.ts'
export type { Case, Columns, SortOrder, WindowFunction, WindowOptions } from './sql/index.ts'
export type { FrameReader, GroupedFrame, JoinType, ShowOptions, UntypedRow } from './sql/index.ts'
export type { ParseOptions, PivotedFrame, PositionOptions } from './sql/index.ts'
export type {
  ActionOptions,
  BadRecords,
  Column,
  DetachedJob,
  DetachedStatus,
  Pair,
  RuntimeEnvOptions,
  Stats,
  StorageLevelName,
} from './rdd/index.ts'
export type {
  ExecuteOptions,
  FileBatch,
  LocalOptions,
  NewFilesOptions,
  SqlOptions,
  StatementResult,
  TableOptions,
  Udf,
  UdfOptions,
} from './sql/index.ts'
export type { PostgresProgress, PostgresReadOptions, PostgresSource } from './sql/index.ts'
export type {
  MirroredTable,
  PostgresMirrorOptions,
  PostgresSaveOptions,
  SavedToPostgres,
} from './sql/index.ts'
export type {
  ChangeBatch,
  ConnectionDefaults,
  StoredRow,
  StoredTables,
  StreamFile,
  StreamOptions,
} from './sql/index.ts'
export type { ChangeType, NewRowsOptions, RowBatch, TableChangesOptions } from './sql/index.ts'
export type { NewRangesOptions, OffsetRange, RangeBatch } from './sql/index.ts'
export { formatTaskOutput } from './rdd/index.ts'
export type { Accumulator, AccumulatorParam, Broadcast, TaskOutput } from './rdd/index.ts'
export type { AsyncOptions, BatchOptions, CallContext } from './rdd/index.ts'
