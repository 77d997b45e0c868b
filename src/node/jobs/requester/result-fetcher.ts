import { crc32 } from 'node:zlib'
import { asPeerId, hasCode, ShoalError, toWire, type Logger, collect } from '../../../base/index.ts'
import { acceptResult, fetchResult, resultLost, type PartialResult, partialOf } from '../../../rdd/client.ts'
import { JOB_CLIENT } from '../../config.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import type { SealedResult } from './result-queue.ts'
import { ResultSpool } from './result-spool.ts'
import { unlessFailed, type OpenJob } from './open-job.ts'

/** Attempts to fetch a sealed result while connections break. After that, the result is recomputed. */
const PULL_TRIES_MAX = 2

/**
 * Yields a job's results to `JobClient`. Those that are *sealed*, stored at their executor instead of sent inline, it
 * fetches and verifies by checksum. If that fails, it asks the leader to compute the partition again.
 */
export class ResultFetcher {
  readonly #access: MeshAccess
  readonly #log: Logger

  constructor(access: MeshAccess, log: Logger) {
    this.#access = access
    this.#log = log
  }

  async *results(job: OpenJob): AsyncGenerator<PartialResult> {
    for (;;) {
      const next = await unlessFailed(job, job.results.next())
      if (next === undefined) return
      if ('bytes' in next) {
        yield next
        continue
      }
      const isLarge = job.isOrdered && next.sizeBytes > JOB_CLIENT.spoolBytes
      await using spool = isLarge ? await ResultSpool.open(next.sizeBytes) : undefined
      const result = await this.#pull(job, next, spool)
      if (result !== undefined) {
        job.results.accept(next.partition)
        yield result
      }
    }
  }

  /**
   * Fetches and verifies a sealed result, into the spool if there is one.
   * @returns undefined if the result is lost and must be recomputed
   */
  async #pull(
    job: OpenJob,
    sealed: SealedResult,
    spool: ResultSpool | undefined,
  ): Promise<PartialResult | undefined> {
    const { partition } = sealed
    const executor = asPeerId(sealed.executor)
    const jobId = job.jobId
    try {
      const fetched = async (tries = 1): Promise<PartialResult> => {
        const { signal } = job.ended
        try {
          const head = { jobId, partition }
          const { body } = await this.#access.callPeer(executor, fetchResult, head, { signal })
          return await receiveResult(body, sealed, spool)
        } catch (error) {
          // The peer that relays for this client may have died, not the executor.
          if (tries === PULL_TRIES_MAX || !hasCode(error, 'CONNECTION_LOST')) throw error
          return await fetched(tries + 1)
        }
      }
      const result = await unlessFailed(job, fetched())
      this.#access.callPeer(executor, acceptResult, { jobId, partition }).catch((error: unknown) => {
        this.#log.debug({ error: toWire(error) }, 'could not acknowledge a result')
      })
      return result
    } catch (error) {
      // Computing the result again would not repair this machine's disk.
      if (job.ended.signal.aborted || (spool !== undefined && hasCode(error, 'LOCAL_FILE'))) throw error
      this.#log.debug({ jobId, partition, error: toWire(error) }, 'a sealed result could not be fetched')
      if (job.results.lose(partition, sealed.executor)) void this.reportLost(job)
      return undefined
    }
  }

  /**
   * Reports the sealed results that could not be fetched. This is repeated at each lease renewal and to each new
   * leader, until another attempt offers them.
   */
  async reportLost(job: OpenJob): Promise<void> {
    const { jobId } = job
    const { signal } = job.ended
    try {
      for (const { partition, executor } of job.results.lost())
        await this.#access.callLeader(resultLost, { jobId, partition, executor }, { signal })
    } catch (error) {
      this.#log.debug({ jobId, error: toWire(error) }, 'could not report a lost result')
    }
  }
}

/** Reads a sealed result into memory, or into the spool, and verifies it. @throws BAD_MESSAGE, TOO_LARGE, LOCAL_FILE */
async function receiveResult(
  body: AsyncIterable<Uint8Array>,
  sealed: SealedResult,
  spool: ResultSpool | undefined,
): Promise<PartialResult> {
  const { partition, sizeBytes, updateBytes, inputs } = sealed
  if (spool === undefined) {
    const bytes = await collect(body, sizeBytes)
    verify(sealed, { sizeBytes: bytes.byteLength, checksum: crc32(bytes) })
    return partialOf(partition, { bytes, updateBytes, inputs })
  }
  verify(sealed, await spool.fill(body, sizeBytes))
  const end = sizeBytes - (updateBytes ?? 0)
  const bytes = await collect(spool.read(end, sizeBytes), sizeBytes - end)
  return { ...partialOf(partition, { bytes, updateBytes, inputs }), spooled: spool.read(0, end) }
}

function verify(sealed: SealedResult, got: Pick<SealedResult, 'sizeBytes' | 'checksum'>): void {
  if (got.sizeBytes === sealed.sizeBytes && got.checksum === sealed.checksum) return
  const reason = 'the result differs from its checksum'
  throw new ShoalError('BAD_MESSAGE', { type: fetchResult.name, reason })
}
