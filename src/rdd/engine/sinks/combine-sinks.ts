import type { CombineSpec, FunctionRef } from '../../plan/plan.ts'
import type { SinkCode, UserFunction } from '../loop-spec.ts'
import { combineSink, groupSink } from './table-sinks.ts'

/** The sinks that combine a shuffle's pairs on its map side and its reduce side. Null means that pairs pass as is. */

type Resolve = (ref: FunctionRef) => UserFunction
type MakeSink = (() => SinkCode) | null

export function mapSideSink(combine: CombineSpec, operator: string, resolve: Resolve): MakeSink {
  if (combine.kind === 'reduce') return () => combineSink(null, resolve(combine.fn), operator)
  if (combine.kind !== 'aggregate' || !combine.mapSide) return null
  return () => combineSink(resolve(combine.create), resolve(combine.mergeValue), operator)
}

export function reduceSideSink(combine: CombineSpec, operator: string, resolve: Resolve): MakeSink {
  switch (combine.kind) {
    case 'none':
      return null
    case 'group':
      return () => groupSink(operator)
    case 'reduce':
      return () => combineSink(null, resolve(combine.fn), operator)
    case 'aggregate':
      break
  }
  if (combine.mapSide) return () => combineSink(null, resolve(combine.mergeCombiners), operator)
  return () => combineSink(resolve(combine.create), resolve(combine.mergeValue), operator)
}
