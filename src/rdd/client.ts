/** The entry point for requesters: datasets, plans and messages, without the scheduler or the task runner. */
export { markEntry, programFiles, type ProgramFiles } from '../closure/index.ts'
export { decodeRows } from '../rows/index.ts'
export { findPackage } from '../closure/index.ts'
export * from './config.ts'
export * from './dataset/context.ts'
export { DETACHED_JOB_OPTIONS } from './dataset/option-names.ts'
export {
  checkArguments,
  checkOptions,
  checkOptionsOf,
  mistakeOfCall,
  type OptionNames,
} from './known-options.ts'
export { withoutJobs } from './dataset/without-jobs.ts'
export { checkOnWarning, emitWarning } from './dataset/muted-warnings.ts'
export * from './plan/detached-job.ts'
export { sizeOf, type FoundFile } from './plan/inputs/file-layout.ts'
export type * from './plan/ports/file-store.ts'
export * from './plan/ports/job-runner.ts'
export * from './scheduler/jobs.machine.ts'
export * from './messages/detached-messages.ts'
export * from './messages/executor-messages.ts'
export * from './messages/job-messages.ts'
export * from './scheduler/jobs-command.ts'
export * from './messages/output-messages.ts'
export type { AttemptOutcome } from './plan/attempt.ts'
export type { StatementTrace } from './plan/traces/statement-trace.ts'
export { NAME_MAX, REASON_MAX } from './plan/schema/fields.ts'
export { broadcastRef } from './plan/schema/plan-schema.ts'
export type { CacheChange, ResultOffer } from './messages/message-fields.ts'
export * from './plan/plan.ts'
export * from './plan/runtime-env.ts'
export * from './plan/slices.ts'
export { RemoteFiles } from './io/remote/remote-files.ts'
export { insideOf, RDD } from './dataset/rdd.ts'
export type { Column } from './plan/fragment.ts'
export type { Accumulator, AccumulatorParam } from './shared/accumulator.ts'
export {
  destroyed,
  isPieceGood,
  pieceCount,
  pieceRange,
  refOf,
  type Broadcast,
  type BroadcastRef,
} from './shared/broadcast.ts'
export type { JobProgress, Requester } from './scheduler/scheduler-types.ts'
export * from './shared/shared-config.ts'
export * from './messages/shared-messages.ts'
export { JobOutput } from './output/job-output.ts'
export * from './output/task-output.ts'
export type { BadRecords } from './shared/drop-ledger.ts'
export type { SharedAtRequester } from './shared/shared-variables.ts'
export * from './plan/inputs/text-splits.ts'
export { decodePlan, encodePlan } from './messages/plan-codec.ts'
export { sketch, type ActionOptions } from './dataset/run.ts'
export { stageNodes } from './plan/explain.ts'
export { parentIds } from './plan/graph/plan-graph.ts'
export { planStages } from './plan/planner.ts'
export type { Pair } from './dataset/dataset.ts'
export type { Stats } from '../rows/values/stat-counter.ts'
export * from './plan/storage-level.ts'
export * from './watch.ts'
export { packageNeeds, runtimeEnv } from './plan/schema/plan-schema.ts'
export { checkOptimize } from './lineage/arguments.ts'
export { isLineageNeeded } from './plan/graph/omitted-lineage.ts'
export { DUCKDB_PACKAGE } from './plan/fragment.ts'
export { resultPartitions } from './lineage/requester.ts'
