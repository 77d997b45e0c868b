import { ShoalError } from '../../../base/errors.ts'
import { JOBS } from '../../config.ts'

interface Partitioned {
  label: string
  at?: string | undefined
  partitions: number
}

/** @throws BAD_MESSAGE if the RDD has more than `most` partitions, as the leader does when it decodes such a plan */
export function checkPartitions({ label, at, partitions }: Partitioned, most: number): void {
  if (partitions <= most) return
  const reason =
    `${label}${at === undefined ? '' : ` (${at})`} has ${partitions} partitions, but ${JOBS.partitionsMax} are the most ` +
    `that a job can have in one RDD. Ask for fewer. If a loop multiplies them, call repartition(n) in each iteration`
  throw new ShoalError('BAD_MESSAGE', { type: 'plan', reason }, reason)
}
