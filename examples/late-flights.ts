import { connect } from 'shoal'

/**
 * The README's example: the airports with the most flights that were over an hour late. The file has five columns, and
 * the optimizer finds that these functions use two.
 *
 *     shoal fs put node_modules/vega-datasets/data/flights-3m.parquet /flights.parquet
 *     shoal run examples/late-flights.ts
 */

await using mesh = await connect()
const late = mesh
  .parquet<{ origin: string; delay: bigint }>('/flights.parquet')
  .filter(flight => flight.delay > 60)
  .map(flight => [flight.origin, 1])
  .reduceByKey((a, b) => a + b)
console.log(await late.explain()) // reads only delay, origin; skips row groups that cannot match delay > 60
console.log(await late.top(3, ([, n]) => n)) // [ [ 'ORD', 12891 ], [ 'DFW', 8893 ], [ 'ATL', 6498 ] ]
