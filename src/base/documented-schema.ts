import { z } from 'zod'

/**
 * `z.object` for schemas whose inferred types are public. `z.object` maps the type of its shape, which drops the fields'
 * doc comments from the emitted declarations. `extend` and `pick` do too, so spread `.shape` instead.
 */
export function documented<Shape extends z.ZodRawShape>(shape: Shape): z.ZodObject<Shape> {
  return z.object(shape)
}
