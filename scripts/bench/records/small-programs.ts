import type { Mesh, RDD } from '../../../src/index.ts'
import type { RecordOrder, SmallJobName } from './jobs.ts'
import type { Event } from './shapes.ts'

/** Programs of many jobs on few rows, whose time goes into planning and scheduling. */
export const SMALL_PROGRAMS: Record<SmallJobName, (mesh: Mesh, order: RecordOrder) => Promise<number>> = {
  'small-source': (mesh, order) =>
    sumOfJobs(50, least =>
      events(mesh, order)
        .filter(event => event.amount > least)
        .map(event => Math.floor(event.amount))
        .sum(),
    ),

  'small-shuffle': (mesh, order) =>
    sumOfJobs(25, least =>
      events(mesh, order)
        .filter(event => event.amount > least)
        .keyBy(event => event.country)
        .reduceByKey((a, b) => (b.created > a.created ? b : a))
        .map(([, event]) => Math.floor(event.amount))
        .sum(),
    ),

  'small-range': mesh =>
    sumOfJobs(100, step =>
      mesh
        .range(1_000)
        .map(x => x * step)
        .sum(),
    ),

  /** Each job's plan contains the shuffles of all earlier ones. */
  'small-lineage'(mesh, order) {
    let totals: RDD<readonly [number, number]> = events(mesh, order).map(({ amount }): [number, number] => [
      Math.floor(amount),
      1,
    ])
    return sumOfJobs(25, step => {
      totals = totals
        .map(([key, count]): [number, number] => [(key * 7 + step) % 1_000, count])
        .reduceByKey((a, b) => a + b)
      return totals.map(([key, count]) => key * count).sum()
    })
  },
}

function events(mesh: Mesh, { inputs }: RecordOrder): RDD<Event> {
  return mesh.jsonLines<Event>(inputs[0])
}

async function sumOfJobs(count: number, job: (index: number) => Promise<number>): Promise<number> {
  let sum = 0
  for (let index = 0; index < count; index++) sum += await job(index)
  return sum
}
