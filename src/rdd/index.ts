/**
 * RDDs and their execution. Operators build a lineage, and an action freezes it into a plan. The leader splits the plan into
 * stages and schedules their tasks, which workers run. Read `dataset/rdd.ts`, `plan/schema/plan-schema.ts` and
 * `scheduler/scheduler.machine.ts` first.
 */
export * from './client.ts'
export * from './worker.ts'
export {
  childrenOf,
  everywhere,
  freeVariables,
  pure,
  registerCell,
  recordCellImport,
  registerColumnMap,
  packageMissing,
  Packages,
  type ColumnOf,
  type PackageDependency,
  type VariableUse,
} from '../closure/index.ts'
export { JobTracer } from './events/job-tracer.machine.ts'
export { LocalFiles } from './local/local-files.ts'
export type { LocalStore } from './local/local-store.ts'
export { decodeSinkChunks } from './plan/inputs/sink-chunks.ts'
export { LocationCache, packLocations, type PackedLocations } from './plan/packed-locations.ts'
export * from './plan/inputs/partition-inputs.ts'
export { bucketUses } from './plan/inputs/shared-buckets.ts'
export { narrowAncestry, type PartitionOf } from './plan/graph/plan-graph.ts'
export * from './plan/planner.ts'
export { checkSparesTables, storedFilesBelow, type FolderEntry } from './plan/tables/table-outputs.ts'
export { runOnceStages } from './plan/graph/run-once.ts'
export * from './scheduler/scheduler-types.ts'
export { ShuffleGate, type GateEvent, type TaskCommand } from './scheduler/shuffle-gate.machine.ts'
export type { ShuffleReads } from './scheduler/shuffle-record.ts'
export { Scheduler } from './scheduler/scheduler.machine.ts'
export { plannedStages } from './events/stage-label.ts'
export { portableHash } from '../rows/values/hashing.ts'
export { uploadsAborterOf } from './engine/builtins/s3-builtins.ts'
export type { AsyncOptions, BatchOptions, CallContext } from './lineage/operators/external.ts'
export { isStatementId, STEP_GAP_MS } from './events/job-entries.ts'
export { inputsOf } from './plan/input-version.ts'
