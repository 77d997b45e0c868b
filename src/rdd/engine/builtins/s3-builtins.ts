import type { SinkChunk } from '../../plan/inputs/sink-chunks.ts'
import type { Plan } from '../../plan/plan.ts'
import type { S3Output } from '../../io/remote/s3-output.ts'
import type { StagedObject } from '../../io/remote/s3-uploads.ts'
import type { BuiltinFactory } from '../../task/stream-step.ts'

/** The `stream` steps of a save to S3. Only a worker that runs one loads their code. */
export const S3_BUILTINS: Record<string, BuiltinFactory> = {
  /** Yields the partition's staged objects. */
  stageInS3: (output: S3Output) =>
    async function* (chunks: AsyncIterable<Iterable<SinkChunk>>, partition: number, signal: AbortSignal) {
      const { stagePartition } = await import('../../io/remote/s3-output.ts')
      yield await stagePartition(output, partition, chunks, { signal })
    },
  /** The last task of a detached save. It gets the staged objects of all partitions. */
  commitInS3: (output: S3Output) =>
    async function* (chunks: AsyncIterable<Iterable<StagedObject>>, _partition: number, signal: AbortSignal) {
      const { commitOutput } = await import('../../io/remote/s3-output.ts')
      const staged: StagedObject[] = []
      for await (const chunk of chunks) for (const object of chunk) staged.push(object)
      await commitOutput(output, staged, { signal })
      yield []
    },
}

/** For a detached save to S3, returns a function that aborts its uploads, and resolves to false if some may remain. */
export function uploadsAborterOf({ nodes }: Plan): (() => Promise<boolean>) | undefined {
  for (const step of nodes.flatMap(node => (node.op === 'steps' ? node.steps : []))) {
    if (step.op !== 'stream' || step.fn.kind !== 'builtin' || step.fn.name !== 'commitInS3') continue
    const [output] = step.fn.args as [S3Output]
    return async () => await (await import('../../io/remote/s3-output.ts')).abandonOutput(output)
  }
  return undefined
}
