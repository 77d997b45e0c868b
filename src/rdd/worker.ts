/** The entry point for workers. Every worker loads it at start-up. */
export { usePackagesOf, withOriginalPositions } from '../closure/index.ts'
export { destroyed } from './shared/broadcast.ts'
export {
  checkFrame,
  corruptPartition,
  failedOutcome,
  FRAME_HEAD_BYTES,
  framedChunks,
  frameHead,
  readFrameHead,
  TaskRunner,
} from './engine/index.ts'
export type { Plan } from './plan/plan.ts'
export { SAMPLES } from './config.ts'
export type { StageSamples } from './plan/schema/stage-samples.ts'
export { RateLimit } from './output/rate-limit.ts'
export { decodeSinkChunks, encodeSinkChunks, type SinkChunk } from './plan/inputs/sink-chunks.ts'
export { areWholeBatches, BatchCutter, wholeBatchBytes } from '../rows/index.ts'
export { partitionInputs } from './plan/inputs/partition-inputs.ts'
export { isProgramBlock } from './plan/slices.ts'
export { decodeValue } from './shared/shared-codec.ts'
export { TASK_OUTPUT } from './shared/shared-config.ts'
export { guaranteedBytes, largestGrantBytes, loanBytes } from './task/borrowed-memory.ts'
export type { CacheLevel } from './plan/storage-level.ts'
export * from './plan/task.ts'
export type { OutputLevel, PrintedLine } from './output/task-output.ts'
