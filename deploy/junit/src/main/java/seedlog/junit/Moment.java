package seedlog.junit;

/** The step at which a trap holds a client. */
public record Moment(String step, String clientId, String topic, int partition, long fromOffset, long toOffset) {}
