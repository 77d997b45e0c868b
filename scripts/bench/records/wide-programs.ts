import type { Mesh, RDD } from '../../../src/index.ts'
import { CHOSEN_DAY, rankedAmounts, TABLE_OF_DAYS, withGross, type WideJobName } from './jobs.ts'
import type { Customer, DailyEvent, Event } from './shapes.ts'

interface WideOrder {
  inputs: readonly [string, ...string[]]
  /** Whether the program chooses its columns or days itself. */
  isByHand: boolean
}

/** Programs that use a few of 40 columns. The two forms of each differ only in how they read their rows. */
export const WIDE_PROGRAMS: Record<WideJobName, (mesh: Mesh, order: WideOrder) => Promise<number>> = {
  'wide-sum': (mesh, order) =>
    parquet(mesh, order, ['kind', 'amount'])
      .filter(event => event.kind === 'purchase')
      .map(event => Math.floor(event.amount))
      .sum(),

  'wide-distinct': (mesh, order) =>
    parquet(mesh, order, ['customer', 'amount'])
      .map(withGross)
      .filter(event => event.gross > 1_000)
      .map(event => event.customer)
      .distinct()
      .count(),

  'wide-latest': (mesh, order) => latestAmounts(parquet(mesh, order, ['id', 'created', 'amount'])),

  'wide-join': (mesh, order) =>
    parquet(mesh, order, ['customer', 'amount'])
      .keyBy(event => event.customer)
      .join(mesh.jsonLines<Customer>(order.inputs[1]!).keyBy(({ customer }) => customer))
      .map(([, [event, { tier }]]) => Math.floor(event.amount) * tier)
      .sum(),

  'wide-group': (mesh, order) =>
    parquet(mesh, order, ['customer', 'created', 'amount'])
      .groupBy(event => event.customer)
      .map(([, history]) => rankedAmounts(history))
      .sum(),

  'wide-day'(mesh, { isByHand }) {
    const day = CHOSEN_DAY
    const events = isByHand
      ? mesh.sql<DailyEvent>(`select day, kind, amount from ${TABLE_OF_DAYS} where day = '${day}'`)
      : mesh.table<DailyEvent>(TABLE_OF_DAYS)
    return events
      .filter(event => event.day === day && event.kind === 'purchase')
      .map(event => Math.floor(event.amount))
      .sum()
  },

  'wide-csv'(mesh, { inputs, isByHand }) {
    const events = mesh.csv<Event>(inputs[0], {
      header: true,
      types: { created: 'number', amount: 'number' },
    })
    return latestAmounts(isByHand ? events.map(narrowed) : events)
  },

  'wide-json'(mesh, { inputs, isByHand }) {
    const events = mesh.jsonLines<Event>(inputs[0])
    return latestAmounts(isByHand ? events.map(narrowed) : events)
  },
}

type Version = Pick<Event, 'id' | 'created' | 'amount'>

function parquet(mesh: Mesh, { inputs, isByHand }: WideOrder, columns: (keyof Event)[]): RDD<Event> {
  return mesh.parquet<Event>(inputs[0], { integers: 'number', ...(isByHand && { columns }) })
}

function narrowed({ id, created, amount }: Event): Version {
  return { id, created, amount }
}

function latestAmounts<Row extends Version>(events: RDD<Row>): Promise<number> {
  return events
    .keyBy(event => event.id)
    .reduceByKey((a, b) => (b.created > a.created ? b : a))
    .map(([, event]) => Math.floor(event.amount))
    .sum()
}
