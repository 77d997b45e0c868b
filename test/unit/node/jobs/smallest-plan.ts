import type { Plan } from '../../../../src/rdd/index.ts'

/** The smallest job: it collects one number from one partition. */
export const SMALLEST_PLAN: Plan = {
  version: 1,
  nodes: [
    {
      op: 'range',
      partitions: 1,
      fingerprint: 'f',
      cached: false,
      label: 'range',
      start: 0,
      step: 1,
      count: 1,
    },
  ],
  closures: [],
  action: { kind: 'collect' },
}
