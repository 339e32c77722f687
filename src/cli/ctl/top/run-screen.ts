/** `top` on a terminal: fills the window, and is steered by keys. */
import type { Timer } from "../../../io/index.ts";
import { FullScreen } from "../../output/full-screen.ts";
import type { ControlContext } from "../context.ts";
import { columnOfKey, screenText, type TopScreen, type TopView } from "./screen-text.ts";

const FIRST_TABLE = "Prefixes";

/** Shows what `look` returns every `intervalMs` until the user has seen enough. */
export async function runScreen(
  context: ControlContext,
  look: () => Promise<TopScreen>,
  intervalMs: number,
): Promise<void> {
  const { clock, io, environment, onInterrupt } = context;
  const hasColour = (environment.NO_COLOR ?? "") === "";
  const ended = Promise.withResolvers<void>();
  // Before the window opens, so that a first failure is printed like that of every command.
  let shown = await look();
  const table = shown.tables.findIndex(({ title }) => title === FIRST_TABLE);
  let view: TopView = { table, sortedBy: {}, skipped: 0, isPaused: false };
  const draw = () => screen.draw(screenText(shown, view, screen, hasColour));
  const screen = new FullScreen((text) => io.stdout.write(text), {
    onResize: () => draw(),
    onKey: (key) => {
      if (key === "q" || key === "ctrl-c") return ended.resolve();
      view = viewAfter(key, view, shown);
      draw();
    },
  });
  const forget = onInterrupt(() => ended.resolve());
  let isOver = false;
  let timer: Timer | null = null;
  const wait = () => {
    timer = clock.setTimer(intervalMs, () => refresh().catch(ended.reject));
  };
  const refresh = async () => {
    const next = view.isPaused ? shown : await look();
    if (isOver) return;
    if (!view.isPaused) shown = next;
    draw();
    wait();
  };
  try {
    draw();
    wait();
    await ended.promise;
  } finally {
    isOver = true;
    timer!.cancel();
    forget();
    screen.close();
  }
}

function viewAfter(key: string, view: TopView, { tables }: TopScreen): TopView {
  const table = tables[view.table]!;
  const turned = (by: number) => (view.table + by + tables.length) % tables.length;
  switch (key) {
    case "tab":
    case "right":
      return { ...view, table: turned(1), skipped: 0 };
    case "left":
      return { ...view, table: turned(-1), skipped: 0 };
    case "down":
      return { ...view, skipped: Math.min(view.skipped + 1, Math.max(0, table.rows.length - 1)) };
    case "up":
      return { ...view, skipped: Math.max(0, view.skipped - 1) };
    case "p":
    case " ":
      return { ...view, isPaused: !view.isPaused };
  }
  const column = columnOfKey(table, key);
  if (column === null) return view;
  return { ...view, sortedBy: { ...view.sortedBy, [view.table]: column }, skipped: 0 };
}
