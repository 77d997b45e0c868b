import type { Figures } from '../figures.ts'
import { arrivalLatency } from './arrival-latency.ts'
import { longStream } from './long-stream.ts'
import { manyFiles } from './many-files.ts'

export const STREAM_PARTS = ['latency', 'batches', 'new-file', 'idle'] as const

export interface StreamsOptions {
  only: (typeof STREAM_PARTS)[number][]
  files: number
  batches: number
  idleSeconds: number
  rounds: number
}

/** The costs of `newFiles` on three peers: its latency, a long life, and many processed files. */
export async function streams(figures: Figures, options: StreamsOptions): Promise<void> {
  const { only } = options
  if (only.includes('latency')) await arrivalLatency(figures, options.rounds)
  // It measures the memory of this process, which a listing of many files would have inflated.
  if (only.includes('batches')) await longStream(figures, options.batches)
  if (only.includes('new-file') || only.includes('idle')) await manyFiles(figures, options)
}
