// Forms that make several changes.
import { change, newKey, Refusal } from "./api";
import type { PlannedRequest } from "./types";

/** Steps sends the changes of one form. After a failure the form can be sent again, and nothing is created twice. */
export class Steps {
  private state = new Map<string, { key: string; done?: boolean }>();
  private planned?: PlannedRequest[];

  /** plan returns the requests that make would send with these steps, and sends none. */
  async plan(make: (steps: Steps) => Promise<unknown>) {
    const trial = new Steps();
    trial.state = new Map(this.state);
    trial.planned = [];
    await make(trial);
    return trial.planned;
  }

  /** send keeps a step's idempotency key until the cluster has accepted or rejected the step. */
  async send(method: string, path: string, body: unknown) {
    const name = `${method} ${path}`;
    const step = this.state.get(name) ?? { key: newKey() };
    this.state.set(name, step);
    const creating = method === "PUT" && !step.done;
    try {
      const target = method === "PUT" && step.done ? `${path}?replace=true` : path;
      if (this.planned) {
        const content = body instanceof Blob ? { file: await body.text() } : { body };
        return void this.planned.push({ method, path: target, ...content } as PlannedRequest);
      }
      await change(method, target, { key: step.key, body, etag: creating ? null : undefined });
      this.state.set(name, { key: newKey(), done: true });
    } catch (error) {
      if (error instanceof Refusal && error.decided) step.key = newKey();
      throw error;
    }
  }

  /** undoAll deletes the objects that these steps have created, the newest first. */
  async undoAll() {
    for (const name of [...this.state.keys()].reverse()) if (name.startsWith("PUT ")) await this.undo(name.slice(4));
  }

  /** undo deletes the object at path if these steps have created it. */
  async undo(path: string) {
    const name = `PUT ${path}`;
    const step = this.state.get(name);
    if (!step?.done) return;
    await change("DELETE", path);
    this.state.delete(name);
  }
}
