import type { Skew } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { isFailure, type Replay } from '../model/replay.ts'
import { bytes, listed, plural, shorten, took, whole } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'

const SKEWS_SHOWN = 2

/** The job's error, skew hints, and notes about missing events. */
export function jobProblems(replay: Replay): Child {
  const skews = replay.stages
    .flatMap(({ id, skew }) => skew.slice(0, 1).map(worst => ({ id, worst })))
    .sort((a, b) => b.worst.times - a.worst.times)
  return [
    failure(replay),
    skews.slice(0, SKEWS_SHOWN).map(({ id, worst }) => skewHint(id, worst)),
    replay.missing.map(line => el('p.note', line)),
  ]
}

function failure({ view: { error }, status, attempts, stages }: Replay): Child {
  if (error === undefined) return undefined
  if (status === 'cancelled') return el('p.note', error.message)
  const failed = attempts
    .filter(attempt => isFailure(attempt) && attempt.ended?.message !== undefined)
    .sort((a, b) => a.reportedMs - b.reportedMs)
  const last = failed.at(-1)
  const peers = [
    ...new Set(
      failed
        .filter(({ stage, partition }) => stage === last?.stage && partition === last.partition)
        .map(({ peer }) => peer),
    ),
  ]
  const { at, stack } = last?.ended ?? {}
  const where =
    last !== undefined &&
    el(
      'p',
      `Task ${last.partition} of stage ${last.stage} (${stages[last.stage]?.label}) failed on ${listed(peers)}.`,
      at !== undefined && [
        ' It was reading ',
        el('a', { href: linkTo('files', at.path) }, at.path),
        at.line === undefined ? '.' : `, ${at.line}.`,
      ],
      peers.length > 1 &&
        ' An error that occurs on several peers is in the job or its data, not in a machine.',
    )
  return el(
    'section.note.bad',
    { 'aria-label': 'The error' },
    el('h2', shorten(error.message.replace(/(?: \(stage \d|\n).*/s, ''), 200)),
    where,
    el(
      'details',
      el('summary', 'Full message'),
      el('pre', `${error.code}: ${error.message}\n${stack ?? ''}`),
    ),
  )
}

function skewHint(stage: number, { partition, of, value, times, largestGroup, largestKey }: Skew): Child {
  const amount = {
    bytes: `read ${bytes(value)}`,
    records: `read ${plural(value, 'row')}`,
    time: `took ${took(value)}`,
  }[of]
  const advice =
    largestKey !== undefined && largestGroup > 1
      ? [
          ` ${plural(largestGroup, 'row')} have the key `,
          el('code', largestKey),
          '. Aggregate before grouping, as ',
          el('code', 'reduceByKey'),
          ' does, or salt the key.',
        ]
      : of !== 'time' && ' More partitions may spread it.'
  return el(
    'p.note.warn',
    el('b', 'One task is skewed.'),
    ` Task ${partition} of stage ${stage} ${amount}, ${whole(times)} times the median.`,
    advice,
  )
}
