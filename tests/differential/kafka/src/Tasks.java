package tribunal.differential;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Delayed;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.server.util.Scheduler;
import org.apache.kafka.server.util.timer.Timer;
import org.apache.kafka.server.util.timer.TimerTask;
import org.apache.kafka.server.util.timer.TimerTaskEntry;


/** The schedulers and timers of one server process. They run on the event loop until the process stops. */
public final class Tasks implements Scheduler, Timer {
    private static final class Handle extends CompletableFuture<Void> implements ScheduledFuture<Void> {
        @Override
        public long getDelay(TimeUnit unit) {
            return 0;
        }

        @Override
        public int compareTo(Delayed other) {
            return 0;
        }
    }

    private final EventLoop loop;
        private boolean isStopped;
    private int timers;


    Tasks(EventLoop loop) {
        this.loop = loop;
    }

    void stop() {
        isStopped = true;
    }

    @Override
    public ScheduledFuture<?> schedule(String name, Runnable task, long delayMs, long periodMs) {
        Handle handle = new Handle();
        repeat(handle, task, delayMs, periodMs);
        return handle;
    }

    private void repeat(Handle handle, Runnable task, long delayMs, long periodMs) {
        loop.schedule(delayMs, () -> {
            if (isStopped || handle.isCancelled()) return;
            if (periodMs > 0) repeat(handle, task, periodMs, periodMs);
            task.run();
        });
    }

    @Override
    public void add(TimerTask task) {
                TimerTaskEntry entry = new TimerTaskEntry(task, 0);
                timers++;
        loop.schedule(task.delayMs, () -> {
            timers--;

            if (!isStopped && !entry.cancelled()) task.run();
        });
    }

    @Override
    public boolean advanceClock(long timeoutMs) {
        return false;
    }

    @Override
    public int size() {
        return timers;
    }

    @Override
    public void startup() {}

    @Override
    public void shutdown() {}

    @Override
    public void resizeThreadPool(int size) {}

    @Override
    public void close() {}
}
