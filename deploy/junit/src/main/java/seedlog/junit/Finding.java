package seedlog.junit;

/** A mistake of a client. An example of its kind is {@code duplicate-records}. */
public record Finding(String kind, String clientId, String problem, String remedy) {}
