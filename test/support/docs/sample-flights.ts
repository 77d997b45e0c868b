import { join } from 'node:path'
import type { Mesh } from '../../../src/node/index.ts'

const FLIGHTS = join(import.meta.dirname, '../../../node_modules/vega-datasets/data/flights-3m.parquet')

/** Stores a fiftieth of the flights as /flights.parquet. @returns the number of rows */
export async function storeSampleFlights(mesh: Mesh): Promise<number> {
  await mesh.fs.upload(FLIGHTS, '/all-flights.parquet')
  await mesh.read.parquet('/all-flights.parquet').sample(0.02, 1).saveAsParquet('/flights.parquet')
  return await mesh.read.parquet('/flights.parquet').count()
}
