import {
  addToSketch,
  estimateDistinct,
  mergeSketches,
  newSketch,
  type DistinctSketch,
} from '../../../rows/values/distinct-sketch.ts'
import type { BuiltinFactory } from '../../task/stream-step.ts'

/** Builtins that count distinct values. */
export const SKETCH_BUILTINS: Record<string, BuiltinFactory> = {
  /** Action `partition`: returns the sketch of all elements. */
  sketchAll: (precision: number) => (elements: Iterable<unknown>) => {
    const sketch = newSketch(precision)
    for (const element of elements) addToSketch(sketch, precision, element)
    return sketch
  },
  sketchOf: (precision: number) => (value: unknown) => {
    const sketch = newSketch(precision)
    addToSketch(sketch, precision, value)
    return sketch
  },
  sketchAdd: (precision: number) => (sketch: DistinctSketch, value: unknown) => {
    addToSketch(sketch, precision, value)
    return sketch
  },
  sketchMerge: () => mergeSketches,
  sketchEstimate: () => estimateDistinct,
}
