export {
  checkFrame,
  corruptPartition,
  framedChunks,
  frameHead,
  FRAME_HEAD_BYTES,
  readFrameHead,
} from './cache/partition-writer.ts'
export { TaskRunner } from './task-runner.ts'
export { failedOutcome } from './task-error.ts'
