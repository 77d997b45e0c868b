export type Point = readonly [x: number, y: number]

/** For the `d` of a path. */
export function xy([x, y]: Point): string {
  return `${x.toFixed(1)} ${y.toFixed(1)}`
}

/** Many of these make one path, which costs a browser far less than an element for each. */
export function box(corner: Point, width: number, height: number): string {
  return `M${xy(corner)}h${width.toFixed(1)}v${height}h${(-width).toFixed(1)}z`
}

/** @param turn from 0 to 1, clockwise from the top */
export function around([x, y]: Point, turn: number, radiusX: number, radiusY = radiusX): Point {
  return [x + radiusX * Math.sin(2 * Math.PI * turn), y - radiusY * Math.cos(2 * Math.PI * turn)]
}

/** A line that bends a little towards a third point. */
export function bow(from: Point, to: Point, towards: Point): string {
  const bent = (axis: 0 | 1): number => 0.34 * (from[axis] + to[axis]) + 0.32 * towards[axis]
  return `M${xy(from)}Q${xy([bent(0), bent(1)])} ${xy(to)}`
}
